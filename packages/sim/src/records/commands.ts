/** The operator's commands for VMs, as the actuator on which they are issued carries them out. */
import type { DesiredVm, VmRecord } from "@quorate/contracts";
import {
  afterCommand,
  afterCreation,
  desiredOf,
  isGivenUp,
  shadowedRecords,
  type StoredRecord,
  type VmsLoop,
  waitingSuccessors,
  withDesired,
} from "@quorate/core-vm";
import type { CommandChecker } from "../checkers/command-checker.ts";
import type { Host } from "../host/host.ts";
import type { VmCommand } from "../schedule.ts";
import { replicaOf, settingsOf } from "../vm/initial-records.ts";
import { otherNameOf } from "../vm/storage.ts";
import type { RecordsClient } from "./client.ts";

const CONFLICT_LIMIT_US = 5_000_000;
const WANTED = { start: "running", stop: "stopped", forget: "undefined" } as const;

type Site = { host: Host; loop: VmsLoop; records: RecordsClient; checker: CommandChecker };
type Decision = { desired: DesiredVm; settings: Partial<VmRecord> };

export function issueCommand(site: Site, vm: string, command: VmCommand): void {
  const { host, records, checker } = site;
  const { world } = host;
  const { cache } = records;
  const endUs = world.nowUs + CONFLICT_LIMIT_US;
  const answer = (text: string) => {
    world.countFault(`vm-command-${text}`);
    world.log(() => `node ${host.id} operator ${command} ${vm}: ${text}`);
  };
  const attempt = () => {
    const decision = decide(site, vm, command);
    if (decision === null) return answer("refused");
    const { desired, settings } = decision;
    const sent = checker.noteSent(vm, desired.serial, settings);
    const kind = command === "define" ? "definition" : "command";
    records.commit(cache.commitOf(cache.basis, [{ desired, xml: null }], kind), (result) => {
      const outcome = result?.outcome ?? "unknown";
      if (result !== null) checker.noteAnswered(sent, result.outcome, result.term);
      if (outcome === "conflict" && world.nowUs < endUs) attempt();
      else answer(outcome);
    });
  };
  // The real command then goes to the VM's owner, which is not simulated.
  if (cache.hasOldHosts) return answer("refused");
  records.read((failure) => (failure !== null || cache.ref === null ? answer("refused") : attempt()));
}

/** Returns null if the command is refused. */
function decide({ host, loop, records }: Site, vm: string, command: VmCommand): Decision | null {
  const { nodes, reports, members } = loop.cluster;
  const replica = nodes.every((node) => reports[node] !== undefined) ? [] : replicaOf(host.disk.vmReplica);
  const { desired: entries } = records.cache;
  const basisOf = (name: string) => {
    const stored = loop.inventory.ofVm(name, "saved", replica);
    const before = desiredOf(entries, name);
    return { stored, before, current: before === undefined ? stored : withDesired(stored, before) };
  };
  const { stored, before, current } = basisOf(vm);
  const definition = `${vm} ${host.world.nowUs}`;
  if (current !== undefined && current.record.wanted !== "undefined") {
    const settings = command === "define" ? { definition } : { wanted: WANTED[command] };
    return { desired: afterCommand(stored, before, { by: null, settings }), settings };
  }
  if (command !== "define") return null;
  // The checks of `vm define` for a name or a disk that is in use.
  const isInView = ({ node }: StoredRecord) => members?.includes(node) !== false;
  if (current !== undefined && current.record.released?.to !== null && isInView(current)) return null;
  if (current !== undefined && waitingSuccessors(current, entries).length > 0) return null;
  const other = basisOf(otherNameOf(vm));
  if (other.stored !== undefined && shadowedRecords([other.stored], entries).length > 0) return null;
  const user = other.current === undefined || isGivenUp(other.current.record) ? null : other.current;
  if (user !== null && (user.record.wanted !== "undefined" || isInView(user))) return null;
  const settings = { ...settingsOf(vm, host.world.storage), definition };
  const replaces = user === null ? [] : [user.record.vm];
  return {
    desired: afterCreation(stored, before, { by: null, settings, node: host.id, replaces }),
    settings,
  };
}
