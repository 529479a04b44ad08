/** Calls LVM and the device mapper. Nothing here changes LVM's metadata, which hosts could only do one at a time. */
import { z } from "zod";
import type { HostContext } from "../../tools/host-context.ts";
import { toolFailed } from "../../tools/run-tool.ts";
import { runOnSan, runOnSanOrThrow } from "./san-tool.ts";

const TIMEOUT_MS = 20_000;

export interface LogicalVolume {
  /** `/dev/GROUP/NAME`. */
  readonly path: string;
  /** `/dev/mapper/GROUP-NAME`. */
  readonly mapperPath: string;
  readonly mapperUuid: string;
  readonly group: string;
  readonly groupUuid: string;
  readonly layout: readonly string[];
  readonly role: readonly string[];
  readonly lockType: string;
  readonly systemId: string;
  readonly isAutoactivated: boolean;
}

const VOLUME_FIELDS = [
  ...["lv_path", "lv_dm_path", "lv_uuid", "lv_layout", "lv_role", "lv_autoactivation"],
  ...["vg_name", "vg_uuid", "vg_lock_type", "vg_systemid", "vg_autoactivation"],
];

/** Lists the volumes that this host sees, active or not. */
export async function listVolumes(host: HostContext): Promise<LogicalVolume[]> {
  return (await report(host, "lvs", VOLUME_FIELDS)).map((field) => ({
    path: field("lv_path"),
    mapperPath: field("lv_dm_path"),
    mapperUuid: `LVM-${`${field("vg_uuid")}${field("lv_uuid")}`.replaceAll("-", "")}`,
    group: field("vg_name"),
    groupUuid: field("vg_uuid"),
    layout: field("lv_layout").split(","),
    role: field("lv_role").split(","),
    lockType: field("vg_lock_type"),
    systemId: field("vg_systemid"),
    isAutoactivated: field("lv_autoactivation") === "1" && field("vg_autoactivation") === "1",
  }));
}

export async function listPhysicalVolumes(host: HostContext) {
  return (await report(host, "pvs", ["pv_name", "vg_uuid"])).map((field) => ({
    path: field("pv_name"),
    groupUuid: field("vg_uuid"),
  }));
}

async function report(host: HostContext, tool: string, fields: readonly string[]) {
  const options = ["--readonly", "--binary", "--reportformat", "json", "--options", fields.join(",")];
  const output = await runOnSanOrThrow(host, [tool, ...options], TIMEOUT_MS);
  return parseReport(tool, output).map((row) => (name: string) => row[name] ?? "");
}

function parseReport(tool: string, output: string): Record<string, string>[] {
  const rows = z.array(z.record(z.string(), z.string()));
  try {
    const parsed = z.object({ report: z.array(z.record(z.string(), rows)) }).parse(JSON.parse(output));
    return parsed.report.flatMap((part) => Object.values(part).flat());
  } catch {
    throw toolFailed(tool, `printed no report: ${output}`);
  }
}

/** An active volume is reloaded, because another host may have resized or moved it since. */
export async function activate(host: HostContext, volume: LogicalVolume, isActive: boolean): Promise<void> {
  const cancel = ["dmsetup", "message", "--uuid", volume.mapperUuid, "0", "@cancel_deferred_remove"];
  const isKept = isActive && (await runOnSan(host, cancel, TIMEOUT_MS)).exitCode === 0;
  const change = isKept ? ["--refresh"] : ["--activate", "y", "--ignoreactivationskip"];
  await runOnSanOrThrow(host, ["lvchange", ...change, volume.path], TIMEOUT_MS);
}

/**
 * Unlike lvchange this reads no metadata, so it also works while the SAN is out of reach. A volume that udev or a backup
 * has open is removed when they close it.
 */
export async function deactivate(host: HostContext, mapperUuid: string): Promise<void> {
  const command = ["dmsetup", "remove", "--deferred", "--uuid", mapperUuid];
  const { exitCode, errorOutput } = await runOnSan(host, command, TIMEOUT_MS);
  if (exitCode !== 0 && !/No such device|not found|does not exist/i.test(errorOutput))
    throw toolFailed("dmsetup", errorOutput);
}
