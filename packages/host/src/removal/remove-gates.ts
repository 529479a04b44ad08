/** Removes the packet filters of a node that has stopped for good, as far as they hold nothing back (ADR 81). */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isInNetwork, normaliseAddress } from "@quorate/contracts/addresses";
import {
  isVmLink,
  isVmUser,
  TAP_PREFIX,
  VM_USER_FIRST,
  VM_USER_LAST,
  vmUser,
} from "../definition/vm-number.ts";
import { type ListedElement, parseTableListing, splitListing } from "../gate/nft-listing.ts";
import { TABLES } from "../gate/nft-ruleset.ts";
import type { HostContext } from "../tools/host-context.ts";
import { hostLinks } from "../tools/host-links.ts";
import { runToolOrThrow } from "../tools/run-tool.ts";
import { PROC } from "../vm-gate/unmanaged-vms.ts";
import { ENDLESS_DAYS } from "../vm-gate/vm-filter.ts";
import { RealVmSockets } from "../vm-gate/vm-sockets.ts";

const ADDRESS_TABLES = TABLES.map((family) => `${family} quorate`);
const STORAGE_TABLE = "inet quorate_machines";
const VM_TABLES = [STORAGE_TABLE, "bridge quorate_machines", "netdev quorate_machines"];
/** This table remains after the supervisor is killed. */
const PORTS_TABLE = "inet quorate_ports";
/** The socket of a killed process has no user, so it does not match, and stays gated. */
const PASS_OTHER_USERS = `meta skuid != ${VM_USER_FIRST}-${VM_USER_LAST} accept`;
const ENDLESS_US = (ENDLESS_DAYS / 2) * 86_400_000_000;
const TOOL = { timeoutMs: 30_000, outputLimitBytes: 16_777_216 };

export interface GateRemoval {
  readonly removedTables: readonly string[];
  /** The cluster addresses that this host still had. */
  readonly removedAddresses: readonly string[];
  /** What is left of managed VMs that may run elsewhere by now. The VMs' tables stay for these, and filter nothing else. */
  readonly heldBack: readonly string[];
}

/** The node must not run. Throws QuorateError. */
export async function removeGates(context: HostContext, proc = PROC): Promise<GateRemoval> {
  const nft = (command: string) => runToolOrThrow(context, ["nft", command], TOOL);
  const listed = (await nft("list tables")).split("\n");
  const present = (tables: readonly string[]) => tables.filter((table) => listed.includes(`table ${table}`));
  const listing = async (table: string) => (present([table]).length === 0 ? "" : nft(`list table ${table}`));

  const gated = (await Promise.all(ADDRESS_TABLES.map(listing))).flatMap(
    (text) => parseTableListing(text).gated,
  );
  // Without its gate, this host would answer for an address that the master has too.
  const removedAddresses = await removeAddresses(context, gated);

  const storage = await listing(STORAGE_TABLE);
  const heldBack =
    present(VM_TABLES).length === 0 ? [] : await leftovers(context, splitListing(storage).sets, proc);
  const removedTables = present([
    ...ADDRESS_TABLES,
    PORTS_TABLE,
    ...(heldBack.length === 0 ? VM_TABLES : []),
  ]);
  const commands = removedTables.map((table) => `delete table ${table}`);
  if (heldBack.length > 0 && storage !== "" && !storage.includes(PASS_OTHER_USERS))
    commands.push(`insert rule ${STORAGE_TABLE} output ${PASS_OTHER_USERS}`);
  if (commands.length > 0) await nft(commands.join("; "));
  return { removedTables, removedAddresses, heldBack };
}

async function removeAddresses(context: HostContext, gated: readonly string[]): Promise<string[]> {
  const devices = JSON.parse(await runToolOrThrow(context, ["ip", "-j", "address", "show"], TOOL)) as {
    ifname: string;
    addr_info: { local: string; prefixlen: number }[];
  }[];
  const removed: string[] = [];
  for (const { ifname, addr_info: addresses } of devices)
    for (const { local, prefixlen } of addresses.filter((each) =>
      gated.includes(normaliseAddress(each.local)),
    )) {
      await runToolOrThrow(
        context,
        ["ip", "address", "delete", `${local}/${prefixlen}`, "dev", ifname],
        TOOL,
      );
      removed.push(local);
    }
  return removed;
}

async function leftovers(
  context: HostContext,
  sets: ReadonlyMap<string, readonly ListedElement[]>,
  proc: string,
): Promise<string[]> {
  // The gate of a released or unprotected VM never closes, so it holds nothing back.
  const isEndless = (user: number) =>
    sets.get("user")?.some(({ key, remainingUs }) => Number(key) === user && remainingUs > ENDLESS_US) ===
    true;
  const isGated = (user: number) => isVmUser(user) && !isEndless(user);
  // The processes come first, so that one which ends meanwhile is found by its connections.
  const processes = readdirSync(proc).filter((pid) => /^\d+$/.test(pid) && isGated(userOf(proc, pid)));
  // An NFS client keeps its link, and its queued writes, beyond the VM's process.
  const links = [...(await hostLinks(context)).values()].filter(({ ifname, group }) =>
    isGated(isVmLink(ifname) ? vmUser(Number.parseInt(ifname.slice(TAP_PREFIX.length), 16)) : Number(group)),
  );
  const peers = ["storage4", "storage6", "flow4", "flow6", "network4", "network6"]
    .flatMap((set) => sets.get(set) ?? [])
    .map(({ key }) => key.split(" ")[0] ?? "");
  const orphans = (await new RealVmSockets(context).orphanPeers()).filter((address) =>
    peers.some((peer) =>
      peer.includes("/") ? isInNetwork(address, peer) : normaliseAddress(peer) === normaliseAddress(address),
    ),
  );
  return [
    ...processes.map((pid) => `process ${pid}`),
    ...links.map(({ ifname }) => `interface ${ifname}`),
    ...new Set(orphans.map((address) => `unsent data for ${address}`)),
  ];
}

function userOf(proc: string, pid: string): number {
  try {
    return Number(/^Uid:\s+(\d+)/m.exec(readFileSync(join(proc, pid, "status"), "utf8"))?.[1]);
  } catch {
    // The process has just exited.
    return 0;
  }
}
