/** Finds out, for `quorate storage test`, who uses the LUNs on this host. It changes nothing. */
import { readFileSync } from "node:fs";
import { QuorateError, quotedForShell, type SanPlace, type SanSurvey } from "@quorate/contracts";
import type { HostContext } from "../../tools/host-context.ts";
import { toolFailed } from "../../tools/run-tool.ts";
import type { DiskUser } from "../storage-kind.ts";
import { behaviourOf, readMultipath } from "./behaviour.ts";
import { attributeOf, type LunPath, readBlockDevice } from "./block-devices.ts";
import { isAt, isShareable, type SanLocation } from "./locate.ts";
import { Lun, type LunContext } from "./lun.ts";
import { listVolumes } from "./lvm.ts";
import { locatePaths } from "./recognise.ts";
import { asProblem } from "./reservations.ts";
import { runOnSan } from "./san-tool.ts";

/** blkid's exit code for a device without a signature. */
const EXIT_NOTHING_FOUND = 2;

/** `name` is a device, a logical volume or a volume group. Throws QuorateError. */
export async function findPlace(host: HostContext, name: string): Promise<SanPlace> {
  const inGroup = name.startsWith("/") ? [] : (await listVolumes(host)).filter(({ group }) => group === name);
  const found = await locatePaths(host, name.startsWith("/") ? [name] : inGroup.map(({ path }) => path));
  const { located = null, volume } = found.find((each) => isShareable(each.located)) ?? found[0] ?? {};
  if (isShareable(located)) return { ...located, luns: [...located.luns], path: volume?.path ?? name };
  throw new QuorateError(
    "USAGE",
    located === null
      ? `This host finds no ${name} on an iSCSI or Fibre Channel LUN.`
      : `${name} ${located.obstacle}.`,
    "Name a LUN, a multipath map, a thick logical volume, or a volume group that has one. See: lsblk --output +WWN,TRAN",
  );
}

export async function survey(
  context: LunContext & { readonly host: HostContext },
  wwids: readonly string[],
  scratch: SanPlace,
  vms: readonly DiskUser[],
): Promise<SanSurvey> {
  const paths = context.paths.all();
  const seen = wwids.filter((wwid) => paths.some((path) => path.wwid === wwid));
  if (seen.length === 0) return { luns: [], users: [], scratchContent: [] };
  const luns: SanSurvey["luns"] = [];
  const multipath = await readMultipath(
    context.host,
    paths.filter(({ wwid }) => seen.includes(wwid)),
  );
  for (const wwid of seen) {
    const [lun, own] = [new Lun(wwid, context), paths.filter((path) => path.wwid === wwid)];
    const downPaths = own.flatMap(({ device, isUp }) => (isUp ? [] : device));
    const foreign = downPaths.length > 0 || lun.paths.length === 0 ? null : await foreignUse(lun);
    const behaviour = await behaviourOf(context.scsi, own, multipath);
    luns.push({ wwid, ports: own.map(portOf), downPaths, foreign, behaviour });
  }
  return {
    luns,
    users: await usersOf(context.host, [...vms, ...mounts()], wwids, scratch),
    scratchContent: await contentOf(context.host, scratch, paths),
  };
}

async function foreignUse(lun: Lun): Promise<string | null> {
  const state = await lun.read();
  try {
    lun.refuseOthers(state);
    return null;
  } catch (error) {
    return asProblem(error)
      .map(({ message, hint }) => `${message} ${hint}`)
      .join();
  }
}

function portOf({ location }: LunPath): string {
  const [, session, remotePort] = /\/(?:session(\d+)|(rport-[\d:-]+))\//.exec(location) ?? [];
  const port =
    session === undefined
      ? attributeOf(`/sys/class/fc_remote_ports/${remotePort}`, "port_name")
      : attributeOf(`/sys/class/iscsi_connection/connection${session}:0`, "persistent_address");
  // The model does not identify an array: Linux's target puts each LUN's own name there.
  return `${attributeOf(location, "device/vendor")} at ${port}`;
}

function mounts(): DiskUser[] {
  return readFileSync("/proc/self/mounts", "utf8")
    .split("\n")
    .flatMap((line) => {
      const [source = "", name = ""] = line.split(" ");
      return source.startsWith("/dev/")
        ? [{ kind: "mount" as const, name, isActive: true, paths: [source] }]
        : [];
    });
}

async function usersOf(
  host: HostContext,
  users: readonly DiskUser[],
  wwids: readonly string[],
  scratch: SanPlace,
) {
  const paths = [...new Set(users.flatMap((user) => user.paths))].filter((path) => path.startsWith("/dev/"));
  const found = await locatePaths(host, paths);
  const isScratch = ({ luns, volume }: Pick<SanLocation, "luns" | "volume">) =>
    scratch.volume === "" ? luns.some((lun) => scratch.luns.includes(lun)) : volume === scratch.volume;
  return users.flatMap(({ paths: own, ...user }) => {
    const places = found.filter(({ path }) => own.includes(path));
    const luns = wwids.filter((wwid) => places.some((place) => place.luns.includes(wwid)));
    const usesScratch = places.some((place) =>
      isScratch({ luns: place.luns, volume: place.volume?.mapperUuid ?? "" }),
    );
    return luns.length === 0 ? [] : [{ ...user, luns, usesScratch }];
  });
}

/** A logical volume can be read only where it is active. The command requires that of its own host. */
async function contentOf(host: HostContext, scratch: SanPlace, paths: readonly LunPath[]): Promise<string[]> {
  const volume = scratch.volume === "" ? null : readBlockDevice(scratch.path);
  const device =
    scratch.volume === ""
      ? paths.find(({ wwid, isUp, access }) => isUp && access === "active" && wwid === scratch.luns[0])
          ?.device
      : volume !== null && isAt(volume, scratch)
        ? scratch.path
        : undefined;
  if (device === undefined) return [];
  const tags = ["--match-tag", "TYPE", "--match-tag", "PTTYPE"];
  const { exitCode, output, errorOutput } = await runOnSan(
    host,
    ["blkid", "--probe", "--output", "value", ...tags, device],
    10_000,
  );
  if (exitCode !== 0 && exitCode !== EXIT_NOTHING_FOUND) throw toolFailed("blkid", errorOutput);
  return output.split("\n").filter((line) => line !== "");
}

/** Throws QuorateError unless the device exists on this host. */
export function requireActive(name: string): void {
  if (readBlockDevice(name) !== null) return;
  throw new QuorateError(
    "USAGE",
    `${name} is no active block device on this host.`,
    `If it is a logical volume: lvchange --activate y ${quotedForShell(name)}`,
  );
}
