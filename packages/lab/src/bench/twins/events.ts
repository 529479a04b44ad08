/** The events of the benchmark with twins. Each resolves when its fault has ended. */
import { setTimeout as sleep } from "node:timers/promises";
import { commandAt } from "../../command.ts";
import type { DebianHost } from "../../debian/debian-host.ts";
import { waitUntil } from "../../processes.ts";
import { setLinks } from "../../switch.ts";
import { runsManaged, type TwinBed } from "./bed.ts";
import { LONG, managementPort, portsOf } from "./hosts.ts";
import { PROCESSES, pidOf } from "./whole.ts";

export type TwinEvent = {
  name: string;
  /** By how much the managed guest's longest wait may exceed its twin's. Null shows the difference without a target. */
  allowedMs: number | null;
  /** It may return further values for the sample. `round` counts the samples of this event. */
  happen: (bed: TwinBed, round: number) => Promise<Record<string, number> | void>;
};

/** A difference of at most this counts as not noticed. */
export const UNNOTICED_MS = 200;
const MINUTE_MS = 60_000;
const SHORT_MS = 5000;

async function unplug(bed: TwinBed, ports: readonly string[], forMs: number): Promise<void> {
  await setLinks(bed.debian.network.switchPid(), ports, "down");
  await sleep(forMs);
  await setLinks(bed.debian.network.switchPid(), ports, "up");
}

/** Both switches drop all UDP from and to these hosts. */
export async function loseHeartbeats(
  bed: TwinBed,
  hosts: readonly DebianHost[],
  forMs: number,
): Promise<void> {
  const nft = (text: string) => commandAt(bed.debian.network.switchPid(), ["nft", "-f", "-"], text);
  const ports = hosts.flatMap(portsOf).map((port) => `"${port}"`);
  await nft(`table bridge heartbeats {
  chain forward {
    type filter hook forward priority 0
    iifname { ${ports.join(", ")} } meta l4proto udp drop
    oifname { ${ports.join(", ")} } meta l4proto udp drop
  }
}
`);
  await sleep(forMs);
  await nft("delete table bridge heartbeats\n");
}

async function signal({ home }: TwinBed, process: string, name: "STOP" | "CONT" | "KILL"): Promise<void> {
  await home.run(process === "all" ? `systemctl kill -s ${name} quorate` : `kill -${name} ${pidOf(process)}`);
}

async function stall(bed: TwinBed, process: string): Promise<void> {
  await signal(bed, process, "STOP");
  await sleep(SHORT_MS);
  await signal(bed, process, "CONT");
}

async function flap(bed: TwinBed): Promise<void> {
  const startsMs = [0, MINUTE_MS / 3, (2 * MINUTE_MS) / 3];
  await Promise.all(startsMs.map((ms) => sleep(ms).then(() => unplug(bed, portsOf(bed.home), SHORT_MS))));
}

/** The hosts' ports return 4 s apart. The guests' host is last in the first round, and the order then rotates. */
async function rebootSwitches(bed: TwinBed, round: number): Promise<void> {
  const { hosts } = bed.debian;
  const lateMs = (index: number) => ((index + round) % hosts.length) * 4000;
  await Promise.all(hosts.map((host, index) => unplug(bed, portsOf(host), MINUTE_MS + lateMs(index))));
}

/** Ends when the managed guest's QEMU runs elsewhere. Unlike the wait for a commit, that time has no boot in it. */
async function cutPower(bed: TwinBed): Promise<Record<string, number>> {
  const observer = await bed.debian.observer();
  // The first answer shows that the probes run.
  await observer.waitFor(() => true, SHORT_MS);
  // The power cut takes vmbr0's link away a moment before it ends the processes. A master would hand over by the other ring.
  await setLinks(bed.debian.network.switchPid(), [managementPort(bed.home)], "down");
  const window = observer.observe();
  const startMs = performance.now();
  await bed.home.cutPower();
  await waitUntil(() => bed.others.some(runsManaged), LONG.timeoutMs, 50);
  const report = window.report();
  window.close();
  return { restart_ms: performance.now() - startMs, vip_gap_ms: report.silence.icmp.longestMs };
}

const unnoticed = (name: string, happen: TwinEvent["happen"]) => ({ name, allowedMs: UNNOTICED_MS, happen });

export const HOST_DIES: TwinEvent = { name: "host-dies", allowedMs: null, happen: cutPower };

export const EVENTS: readonly TwinEvent[] = [
  { name: "nothing", allowedMs: null, happen: () => sleep(SHORT_MS) },
  unnoticed("management-link", (bed) => unplug(bed, [managementPort(bed.home)], MINUTE_MS)),
  unnoticed("management-switch", (bed) => unplug(bed, bed.debian.hosts.map(managementPort), MINUTE_MS)),
  unnoticed("heartbeats-one", (bed) => loseHeartbeats(bed, [bed.home], SHORT_MS)),
  unnoticed("heartbeats-all", (bed) => loseHeartbeats(bed, bed.debian.hosts, SHORT_MS)),
  ...[...PROCESSES, "all"].map((name) => unnoticed(`stall-${name}`, (bed) => stall(bed, name))),
  ...[...PROCESSES, "all"].map((name) => unnoticed(`kill-${name}`, (bed) => signal(bed, name, "KILL"))),
  { name: "links-2s", allowedMs: 1000, happen: (bed) => unplug(bed, portsOf(bed.home), 2000) },
  { name: "links-5s", allowedMs: 1000, happen: (bed) => unplug(bed, portsOf(bed.home), SHORT_MS) },
  { name: "links-5s-thrice", allowedMs: 1000, happen: flap },
  { name: "both-switches", allowedMs: 3000, happen: rebootSwitches },
];
