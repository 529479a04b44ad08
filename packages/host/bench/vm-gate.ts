// Measures how long traffic still leaves after a freeze, and how long a storage reset and a renewal of the VM gate
// take.
// Usage: node packages/host/bench/vm-gate.ts [ROUNDS]
import { inWorld, leaseRound, renewals, resetRound } from "../test/vm-gate/vm-gate-rounds.ts";

const rounds = Number(process.argv[2] ?? "20");

function print(what: string, valuesUs: readonly number[]): void {
  const sorted = [...valuesUs].sort((a, b) => a - b);
  const at = (share: number): string => {
    const index = Math.min(sorted.length - 1, Math.floor(share * sorted.length));
    return ((sorted[index] ?? 0) / 1_000).toFixed(1);
  };
  process.stdout.write(
    `${what}: min ${at(0)}, median ${at(0.5)}, p99 ${at(0.99)}, max ${at(1)} ms (n = ${sorted.length})\n`,
  );
}

const storageUs: number[] = [];
const networkUs: number[] = [];
const resetUs: number[] = [];
for (let round = 0; round < rounds; round += 1) {
  const last = await inWorld(leaseRound);
  storageUs.push(last.storageUs);
  networkUs.push(last.networkUs);
  resetUs.push(await inWorld(resetRound));
}
print("last byte at the storage, from the end of the lease", storageUs);
print("last answer to the guest, from the end of the lease", networkUs);
print("reset of a connection with bytes queued", resetUs);
print("renewal of 50 machines with 2 cards each", await inWorld((world) => renewals(world, 25 * rounds)));
