/** Reads the settings of the array and of multipath that decide how a LUN behaves in a failover. It changes nothing. */
import { join } from "node:path";
import { type LunBehaviour, nullIfExpected } from "@quorate/contracts";
import type { HostContext } from "../../tools/host-context.ts";
import { attributeOf, entriesOf, type LunPath } from "./block-devices.ts";
import { runOnSanOrThrow } from "./san-tool.ts";
import type { ScsiCommands } from "./scsi-commands.ts";

const TIMEOUT_MS = 10_000;

/** What multipathd says about all maps. A part is null if it did not answer. */
export interface MultipathSettings {
  /** One line for each map: its device, queueing and features. */
  readonly maps: string | null;
  readonly configuration: string | null;
}

/** Asks only if a path is in a map, because the question would start multipathd through its socket. */
export async function readMultipath(
  host: HostContext,
  paths: readonly LunPath[],
): Promise<MultipathSettings> {
  if (mapOf(paths) === undefined) return { maps: null, configuration: null };
  const show = (...what: string[]) =>
    runOnSanOrThrow(host, ["multipathd", "show", ...what], TIMEOUT_MS).catch(nullIfExpected);
  return { maps: await show("maps", "raw", "format", "%d|%Q|%f"), configuration: await show("config") };
}

/** `paths` are this host's to one LUN. */
export async function behaviourOf(
  scsi: ScsiCommands,
  paths: readonly LunPath[],
  { maps, configuration }: MultipathSettings,
): Promise<LunBehaviour> {
  const having = (wanted: LunPath["access"]) => paths.filter(({ isUp, access }) => isUp && access === wanted);
  const [[active], map] = [having("active"), mapOf(paths)];
  return {
    activePaths: having("active").map(({ device }) => device),
    standbyPaths: having("standby").map(({ device }) => device),
    unavailablePaths: having("unavailable").map(({ device }) => device),
    noPathRetry: map === undefined ? "no-multipath" : parseNoPathRetry(maps ?? "", map),
    hasReservationKey: map !== undefined && /^\s*reservation_key\s/m.test(configuration ?? ""),
    answersAborted:
      active === undefined ? null : await scsi.answersAborted(active.device).catch(nullIfExpected),
    timeoutS: Math.max(0, ...paths.map(({ location }) => Number(attributeOf(location, "device/timeout")))),
  };
}

/** Returns the value in force, which multipath may have taken from its built-in table of arrays. */
export function parseNoPathRetry(maps: string, map: string): LunBehaviour["noPathRetry"] {
  const [, queueing, features = ""] =
    maps
      .split("\n")
      .find((line) => line.startsWith(`${map}|`))
      ?.split("|") ?? [];
  if (queueing === "-") return features.includes("queue_if_no_path") ? "queue" : "fail";
  if (queueing === "on" || queueing === "off") return queueing === "on" ? "queue" : "fail";
  const checks = /^(\d+) chk$/.exec(queueing ?? "")?.[1];
  return checks === undefined ? null : Number(checks);
}

/** The kernel's name of the multipath map that has one of these paths. */
function mapOf(paths: readonly LunPath[]): string | undefined {
  return paths
    .flatMap(({ location }) =>
      entriesOf(join(location, "holders")).filter((name) =>
        attributeOf(location, `holders/${name}/dm/uuid`).startsWith("mpath-"),
      ),
    )
    .at(0);
}
