import type { DesiredVm, RecordEntry, VmRecord } from "@quorate/contracts";
import type { WriteOutcome } from "@quorate/core-config";
import type { Violate } from "../options.ts";
import { otherNameOf } from "../vm/storage.ts";
import type { Time } from "../world/timeline.ts";

/** The fields that the simulated operator sets. */
const FIELDS = ["wanted", "definition"] as const;

/** A move with disks gives a definition other paths, and undoes no command by that. */
const unmoved = (value: string | undefined) => value?.replaceAll(/ moved-\d+/g, "");

type Command = {
  readonly vm: string;
  readonly serial: number;
  readonly settings: Partial<VmRecord>;
  /** When the operator got the acknowledgement, and the term of the master that gave it. */
  acknowledged?: { atUs: number; term: number };
  isRefused?: true;
  /** Another tool has ended the VM since, which may count as a stop. */
  mayBeStopped?: true;
};

/** What a master that places a VM has had the chance to learn. */
export type PlacingMaster = { term: number; startedAtUs: number; readSerial: number };

/**
 * Checks INV-9: an acknowledged command is never lost or undone. It goes by what the operator was told. A command without
 * an answer may take effect or not.
 */
export class CommandChecker {
  private readonly time: Time;
  private readonly violate: Violate;
  private readonly commands: Command[] = [];
  /** The entries that the master with the highest term has committed last. */
  private newest: { term: number; entries: ReadonlyMap<string, DesiredVm> } = { term: 0, entries: new Map() };

  constructor(time: Time, violate: Violate) {
    this.time = time;
    this.violate = violate;
  }

  noteSent(vm: string, serial: number, settings: Partial<VmRecord>): Command {
    const command = { vm, serial, settings };
    this.commands.push(command);
    if (settings.onlyByTool === true) this.noteToolStop(vm);
    return command;
  }

  noteAnswered(command: Command, outcome: WriteOutcome, term: number): void {
    if (outcome === "unknown") return;
    const { vm, serial } = command;
    if (outcome !== "committed") command.isRefused = true;
    else if (this.commands.some((each) => each.vm === vm && each.serial === serial && each.acknowledged))
      this.violate("INV-9", `two commands for ${vm} were acknowledged as number ${serial}`);
    else command.acknowledged = { atUs: this.time.nowUs, term };
    this.checkNewest();
  }

  noteToolStop(vm: string): void {
    for (const command of this.commands)
      if (command.vm === vm && command.settings.wanted === "running") command.mayBeStopped = true;
  }

  /** Whether the VM's release was acknowledged, and no command may have given Quorate its name or disk again. */
  staysReleased(vm: string): boolean {
    const names = [vm, otherNameOf(vm)];
    const last = this.commands.findLast((each) => names.includes(each.vm) && each.isRefused !== true);
    return last?.vm === vm && last.acknowledged !== undefined && last.settings.handedBack !== undefined;
  }

  noteCommitted(term: number, table: ReadonlyMap<string, RecordEntry>): void {
    if (term < this.newest.term) return;
    const ofVms = [...table.values()].filter(({ key }) => key.startsWith("vm/"));
    const entries = ofVms.map(({ value }) => JSON.parse(value) as DesiredVm);
    this.newest = { term, entries: new Map(entries.map((entry) => [entry.record.vm, entry])) };
    this.checkNewest();
  }

  /**
   * Checks a new placement, so that no stopped or forgotten VM is started, and none from a replaced definition. Only the
   * process that was master at the acknowledgement may still be about to read the command.
   */
  notePlaced(record: VmRecord, master: PlacingMaster): void {
    for (const command of this.commands) {
      const { vm, serial, acknowledged } = command;
      if (vm !== record.vm || acknowledged === undefined || master.term < acknowledged.term) continue;
      const mustKnow =
        master.term > acknowledged.term ||
        master.startedAtUs > acknowledged.atUs ||
        master.readSerial >= serial;
      if (mustKnow) this.check(command, record, `the master of term ${master.term} starts it`);
    }
  }

  /** What the committed records say of the VM, or undefined if they have no entry for it. */
  recordOf(vm: string): VmRecord | undefined {
    return this.newest.entries.get(vm)?.record;
  }

  /** Describes each entry whose commands no host has confirmed. */
  unconfirmed(): string[] {
    return [...this.newest.entries].flatMap(([vm, { isConfirmed, serial }]) =>
      isConfirmed ? [] : [`command ${serial} for ${vm} is not confirmed`],
    );
  }

  private checkNewest(): void {
    const { term, entries } = this.newest;
    for (const command of this.commands) {
      if (command.acknowledged === undefined) continue;
      const entry = entries.get(command.vm);
      if (entry === undefined || entry.serial < command.serial)
        this.violate("INV-9", `the records of term ${term} lack command ${command.serial} for ${command.vm}`);
      else this.check(command, entry.record, `the records of term ${term} store it`);
    }
  }

  /** Each field must have the command's value, or that of a later command which was not refused. */
  private check(command: Command, record: VmRecord, what: string): void {
    const { vm, serial, settings } = command;
    const later = this.commands.filter((each) => each.vm === vm && each.serial > serial && !each.isRefused);
    for (const field of FIELDS) {
      const [set, found] = [unmoved(settings[field]), unmoved(record[field])];
      if (found === "stopped" && [command, ...later].some((each) => each.mayBeStopped)) continue;
      if (set === undefined || set === found || later.some((each) => unmoved(each.settings[field]) === found))
        continue;
      this.violate(
        "INV-9",
        `command ${serial} for ${vm} set ${field} to "${set}", but ${what} with "${found}"`,
      );
    }
  }
}
