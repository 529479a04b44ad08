import { isDeepStrictEqual } from "node:util";
import { running, write } from "./records-model.ts";

/**
 * Plays random steps on the model, each a kind from 0 to 99 and a value from 0 to 1023, and then lets it settle. The
 * simulator's mutations use this too.
 */
export function playRecords(
  hosts: number,
  hasWitness: boolean,
  all: [number, number][],
): { violation: string | null; acknowledged: number } {
  const model = running(hosts, hasWitness);
  const keys = new Map<number, string>();
  // Without a witness every write is on at least two disks, so one of them may be lost.
  let mayLoseFile = !hasWitness;
  for (const [kind, value] of all) {
    const id = (value % hosts) + 1;
    const voters = [...model.voters.keys()].filter((_, at) => ((value >> (at + 3)) & 1) === 1);
    if (kind < 66) model.transmit(value, kind < 4);
    else if (kind < 73) model.pass(value * 500);
    else if (kind < 86) {
      const masters = [...model.hosts].filter(([, host]) => host.isUp && host.state.leading !== null);
      const key = `k${keys.size}`;
      keys.set(model.propose(masters[value % masters.length]?.[0] ?? id, [write(key)]), key);
    } else if (kind < 92) model.elect(id, voters);
    else if (kind < 94) model.powerOff(id);
    else if (kind < 98) model.restart(id);
    else if (kind < 99) model.host(id).isFull = !model.host(id).isFull;
    else if (mayLoseFile) {
      mayLoseFile = false;
      model.loseFile(id);
    }
  }
  for (const [id, host] of model.hosts) {
    host.isFull = false;
    if (!host.isUp) model.restart(id);
  }
  const master = [...model.hosts.keys()].find((id) => model.elect(id)) ?? 0;
  for (const id of model.hosts.keys()) model.follow(id, master);
  model.settle(8, 1_000_000);
  const last = model.host(master).state.leading?.committed ?? null;
  let acknowledged = 0;
  for (const [proposal, key] of keys) {
    const outcome = model.outcomes.get(proposal) ?? "unknown";
    if (outcome === "unknown") continue;
    const later = model.commits.filter(({ term }) => term > (model.terms.get(proposal) ?? 0));
    if (later.some(({ table }) => table.entries.has(key) !== (outcome === "committed")))
      return {
        violation: `INV-9: a later master disagrees with the answer ${outcome} for ${key}`,
        acknowledged,
      };
    if (outcome === "committed") acknowledged += 1;
  }
  const disks = [...model.hosts.values()].map(({ disk }) => disk.table?.entries);
  const agree = last !== null && disks.every((entries) => isDeepStrictEqual(entries, last.entries));
  return { violation: agree ? null : "the hosts do not agree in the end", acknowledged };
}
