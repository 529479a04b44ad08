// Measurements on the real kernel: how long bytes still leave after a freeze, and how long a reset and a renewal take.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { monotonicNowUs } from "../../src/tools/host-context.ts";
import { ALPHA, BETA, RealVmWorld, STORAGE } from "./vm-gate-world.ts";

const LEASE_US = 1_500_000;
/** The permit lifetime for a token of one second. */
export const PERMIT_US = 50_000;
const [STORAGE4 = { address: "", port: 0 }] = STORAGE;
const FROZEN = fileURLToPath(new URL("./vm-gate-frozen.ts", import.meta.url));

function stateOf(pid: number): string {
  return readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.[0] ?? "";
}

/**
 * Measures when the last byte reached the storage and the last reply reached the guest, relative to the end of the
 * lease.
 */
export async function leaseRound(world: RealVmWorld): Promise<{ storageUs: number; networkUs: number }> {
  const server = await world.server();
  server.sendCommand("read");
  const renewer = world.startProcess([
    ...[process.execPath, FROZEN, world.cable.host],
    ...[String(LEASE_US), String(PERMIT_US)],
  ]);
  const leaseEndUs = Number((await renewer.waitForLine("open")).split(" ")[1]);
  const tools = readFileSync(`/proc/${renewer.pid}/task/${renewer.pid}/children`, "utf8").trim().split(" ");
  for (const tool of tools) process.kill(Number(tool), "SIGSTOP");
  const guest = ["nsenter", `--net=/run/netns/${world.namespaceOf(ALPHA, 0)}`];
  const pings = world.startProcess([...guest, "ping", "-n", "-D", "-i", "0.002", "-w", "2", "10.9.0.2"]);
  const client = await world.client(ALPHA, STORAGE4);
  client.sendCommand("stream 64");
  await client.waitForLine("ended");
  await pings.closed();
  if (stateOf(renewer.pid) !== "T") throw new Error("the renewer was not frozen");
  for (const tool of tools) process.kill(Number(tool), "SIGKILL");
  const lastRead = server.outputLines.findLast((line) => line.startsWith("read"));
  const lastPing = pings.outputLines.findLast((line) => line.includes("bytes from"));
  const wallUs = Date.now() * 1_000 - monotonicNowUs();
  const pingUs = Number(/^\[(\d+\.\d+)\]/.exec(lastPing ?? "")?.[1]) * 1_000_000 - wallUs;
  return { storageUs: Number(lastRead?.split(" ")[2]) - leaseEndUs, networkUs: pingUs - leaseEndUs };
}

/** Measures how long it takes to destroy a frozen process's connection with queued bytes. */
export async function resetRound(world: RealVmWorld): Promise<number> {
  const gate = world.gate();
  await gate.load([ALPHA, BETA], STORAGE);
  const open = [{ vm: ALPHA.vm, network: false, storage: true }];
  await gate.renew({ open, leaseEndUs: monotonicNowUs() + 60_000_000, permitUs: PERMIT_US });
  const wire = await world.wire(ALPHA, STORAGE4);
  await wire.writeMuch();
  wire.freezeProcess();
  await gate.closeGate();
  const startedUs = monotonicNowUs();
  await gate.resetStorage(ALPHA.vm);
  return monotonicNowUs() - startedUs;
}

/** Measures each renewal of 50 VMs with two NICs each. */
export async function renewals(world: RealVmWorld, rounds: number): Promise<readonly number[]> {
  const gate = world.gate();
  const gatedVms = Array.from({ length: 50 }, (_, index) => ({
    vm: `vm${index}`,
    number: index,
    nicCount: 2,
  }));
  await gate.load(gatedVms, STORAGE);
  const open = gatedVms.map(({ vm }) => ({ vm, network: true, storage: true }));
  const tookUs: number[] = [];
  for (let count = 0; count < rounds; count += 1) {
    const leaseEndUs = monotonicNowUs() + 10_000_000;
    const renewal = await gate.renew({ open, leaseEndUs, permitUs: PERMIT_US });
    if (renewal.outcome === "open") tookUs.push(renewal.tookUs);
  }
  return tookUs;
}

export async function inWorld<Result>(act: (world: RealVmWorld) => Promise<Result>): Promise<Result> {
  const world = new RealVmWorld();
  try {
    return await act(world);
  } finally {
    await world.end();
  }
}
