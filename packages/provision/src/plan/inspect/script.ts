/**
 * The shell script that gathers a host's facts. It runs on a stock host without Quorate, and changes nothing. Each
 * part of its output follows an unguessable delimiter, because a login shell may print anything.
 */
import { common, inspect, packages, retestHook } from "../../scripts/index.embedded.ts";
import { PACKAGE_CACHE_DIR, shellScript } from "../scripts/shell.ts";
import { SSH_NAMES_FILE } from "../ssh-names.ts";
import { LIBVIRT_UNITS } from "../vm-management.ts";

/** Quorate's own units, and those that could compete for its addresses or ports. */
const UNITS = ["quorate", "quorate-gates", "corosync", "pacemaker", "corolistener", "keepalived"] as const;

export interface InspectionOptions {
  /** The cluster address, or null to skip the check of who holds it. */
  address: string | null;
  /** The unit that the master is to run. */
  service: string | null;
  /** Skips the query of the node's status, which is the slowest part. */
  isQuick?: boolean;
  /** Has the node test first what libvirt's daemon may do. */
  retestsHook?: boolean;
}

export function inspectionScript(
  mark: string,
  { address, service, isQuick, retestsHook }: InspectionOptions,
): string {
  const units = [...UNITS, ...LIBVIRT_UNITS, ...(service === null ? [] : [service])].join(" ");
  return shellScript(
    [
      common.outdatedProcesses,
      common.keysDigest,
      packages.manager,
      ...(retestsHook === true ? [retestHook] : []),
      inspect,
    ],
    {
      mark,
      address: address ?? "",
      units,
      with_status: isQuick === true ? "" : "yes",
      package_cache: PACKAGE_CACHE_DIR,
      ssh_names_file: SSH_NAMES_FILE,
    },
  );
}
