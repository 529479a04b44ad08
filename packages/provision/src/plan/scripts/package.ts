/** The scripts that install Quorate's package with the host's package manager, and save the previous package there. */
import { CLEAR_REPLICATION_MARKER, IPSEC_REQID } from "@quorate/contracts";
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

const CLEAR_MARKER = `/run/quorate/${CLEAR_REPLICATION_MARKER}`;
const IS_IN_CLEAR = `! ip xfrm policy list 2>/dev/null | grep -q 'reqid ${IPSEC_REQID} '`;

/** Succeeds if an installation, which may still be going on, has dated the marker ahead. */
const IS_HELD = `[ -n "$(find ${CLEAR_MARKER} -newermt now 2>/dev/null)" ]`;

/** 1.1.0 would take a mark with a cause for an operator's, and leave the VM unprotected (ADR 114). */
const HAS_NO_OWN_MARK = `! grep -qs '"stage":"[a-z]*","cause":' /var/lib/quorate/machines/records.state`;

/**
 * Asks the node for a few minutes to replicate in clear and to end its own marks, and succeeds once it has. It can be
 * repeated.
 */
export const CLEAR_REPLICATION_SCRIPT = shellScript([
  `[ ! -d /run/quorate ] || ${IS_HELD} || touch ${CLEAR_MARKER}`,
  `${IS_IN_CLEAR} && ${HAS_NO_OWN_MARK}`,
]);

/** Withdraws that request, but not the request of an installation. */
export const WITHDRAW_CLEAR_REPLICATION_SCRIPT = shellScript([`${IS_HELD} || rm -f ${CLEAR_MARKER}`]);

/** Withdraws either request. */
export const ALLOW_ENCRYPTION_SCRIPT = shellScript([`rm -f ${CLEAR_MARKER}`]);

/**
 * Keeps the host in clear for an hour, unless the installation fails. An installation outlives the command, and the
 * restart after it waits that long for live migrations.
 */
const HOLD_IN_CLEAR = [
  `trap '[ $? = 0 ] || rm -f ${CLEAR_MARKER}' EXIT`,
  `[ ! -d /run/quorate ] || touch -d '1 hour' ${CLEAR_MARKER}`,
  `${IS_IN_CLEAR} || fail "its replicated disks are encrypted again"`,
];

/**
 * Installs a stored package. The script survives a broken connection, and a repeated command waits for its lock.
 * `isInClear` says that the package cannot encrypt replicated disks.
 */
export function installStoredScript(
  from: "before" | "next",
  version: string,
  { isInClear }: { isInClear: boolean },
): string {
  // An interrupted downgrade may have left its request here.
  const encryption = isInClear ? HOLD_IN_CLEAR : [`rm -f ${CLEAR_MARKER}`];
  return lockedScript([...encryption, packages.enterCache, packages.manager, packages.installStored], {
    package_cache: PACKAGE_CACHE_DIR,
    from,
    version,
  });
}

/** Waits on the host until the rolling restart has finished or failed, for at most a minute. */
export const AWAIT_ROLLING_RESTART_SCRIPT = shellScript([
  common.outdatedProcesses,
  packages.awaitRollingRestart,
]);
