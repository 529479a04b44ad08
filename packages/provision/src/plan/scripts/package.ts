/** The scripts that install Quorate's package with the host's package manager, and save the previous package there. */
import { CLEAR_REPLICATION_MARKER, DOWNGRADE_MARKER, IPSEC_REQID } from "@quorate/contracts";
import { common, packages } from "../../scripts/index.embedded.ts";
import { FAILURE_MARK, lockedScript, PACKAGE_CACHE_DIR, shellScript } from "./shell.ts";

/** Installs the package that it reads from standard input. */
export const INSTALL_SCRIPT = shellScript([common.fail, packages.manager, packages.install], {
  failure_mark: FAILURE_MARK,
});

/** Reads the package from standard input and stores it on the host without installing it. */
export const UPLOAD_PACKAGE_SCRIPT = lockedScript([packages.enterCache, packages.manager, packages.upload], {
  package_cache: PACKAGE_CACHE_DIR,
});

/** Stores the installed package, so that a rollback does not need the original file. */
export const SAVE_PACKAGE_SCRIPT = lockedScript(
  [packages.enterCache, packages.manager, packages.saveInstalled],
  {
    package_cache: PACKAGE_CACHE_DIR,
  },
);

/** Installs a stored package. The script survives a broken connection, and a repeated command waits for its lock. */
export function installStoredScript(from: "before" | "next", version: string): string {
  return lockedScript([packages.enterCache, packages.manager, packages.installStored], {
    package_cache: PACKAGE_CACHE_DIR,
    from,
    version,
  });
}

/**
 * Rolls back to the directory installation that preceded the package. That version treats a restart as a stop and
 * cannot read the newer version's votes, so the node is stopped cleanly and only votes again once the others readmit
 * it. The package is removed last, because its absence marks the host as done.
 */
export function toDirectoryScript(version: string): string {
  return lockedScript([common.directoryInstall, packages.rollBackToDirectory], { version });
}

/** Asks the master, through this host's reports, to end the VMs' lease grace. */
export const ANNOUNCE_DOWNGRADE_SCRIPT = shellScript([
  `[ ! -d /run/quorate ] || touch /run/quorate/${DOWNGRADE_MARKER}`,
]);

export const END_DOWNGRADE_SCRIPT = shellScript([`rm -f /run/quorate/${DOWNGRADE_MARKER}`]);

const CLEAR_MARKER = `/run/quorate/${CLEAR_REPLICATION_MARKER}`;

/** Succeeds if the marker is dated after this time, as by an earlier run whose installation may still be going on. */
const isMarkedUntil = (date: string) => `[ -n "$(find ${CLEAR_MARKER} -newermt '${date}' 2>/dev/null)" ]`;

function clearReplicationScript(date: string): string {
  return shellScript([
    `[ ! -d /run/quorate ] || ${isMarkedUntil(date)} || touch -d '${date}' ${CLEAR_MARKER}`,
    `! ip xfrm policy list 2>/dev/null | grep -q 'reqid ${IPSEC_REQID} '`,
  ]);
}

/** Asks the node to replicate in clear for a few minutes, and succeeds once its kernel does. It can be repeated. */
export const CLEAR_REPLICATION_SCRIPT = clearReplicationScript("now");

/** The same for an hour. An installation outlives the command, and the restart after it waits that long for live migrations. */
export const HOLD_CLEAR_REPLICATION_SCRIPT = clearReplicationScript("1 hour");

export const ALLOW_ENCRYPTION_SCRIPT = shellScript([`rm -f ${CLEAR_MARKER}`]);

/** The same, unless the host is held in clear. */
export const WITHDRAW_CLEAR_REPLICATION_SCRIPT = shellScript([
  `${isMarkedUntil("now")} || rm -f ${CLEAR_MARKER}`,
]);

/**
 * Waits on the host until the rolling restart has finished or failed, for at most a minute. A version that does not
 * signal the end gets one extra second, because it has only just started its last process.
 */
export const AWAIT_ROLLING_RESTART_SCRIPT = shellScript([
  common.outdatedProcesses,
  packages.awaitRollingRestart,
]);
