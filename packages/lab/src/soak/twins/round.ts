/** One round of the twin test: three new VMs take the same steps, and the plain one says what is right. */
import { setTimeout as sleep } from "node:timers/promises";
import { waitUntil } from "../../processes.ts";
import { ALLOWED } from "./allowed.ts";
import type { TwinBed } from "./bed.ts";
import { DISTURB, listVms, untilWhole } from "./disturbances.ts";
import { chooser, type RoundPlan } from "./draw.ts";
import { compareFacts, type Difference, type Facts, isXmlFact, wordsOf } from "./facts.ts";
import type { Disturbance, Typed } from "./operations.ts";
import { type Role, Twin } from "./twin.ts";

type TwinDifference = Difference & { role: Role };
export type TwinOptions = { settleMs: number; log: (line: string) => void };
export type TwinRound = {
  steps: number;
  differences: (TwinDifference & { step: number })[];
  /** The steps with their errors and differences. */
  transcript: string[];
  /** What the cluster's hosts have to say about a round with differences. */
  evidence: string;
};

/** Longer than Quorate takes to react to a tool, and to store its change. */
const REACTION_MS = 3000;
/**
 * Faults of libvirt 11.3 itself, after which the plain twin no longer says what is right. Its daemon crashes in some deletions
 * of snapshots, and after a revert it cannot change a medium until the VM is migrated.
 */
const PLAIN_FAULTS = /Disconnected from qemu:\S+ due to end of file|Tray of device \S+ is not open/;

export async function runTwinRound(bed: TwinBed, plan: RoundPlan, options: TwinOptions): Promise<TwinRound> {
  return await new Round(bed, plan, options).run();
}

class Round {
  readonly #bed: TwinBed;
  readonly #plan: RoundPlan;
  readonly #options: TwinOptions;
  readonly #twins: Record<Role, Twin>;
  readonly #result: TwinRound = { steps: 0, differences: [], transcript: [], evidence: "" };
  /** Those of the plain twin. */
  #facts: Facts = {};
  /** A listed difference or a fault of libvirt has made the twins unequal, which ends the round. */
  #haveDiverged = false;

  constructor(bed: TwinBed, plan: RoundPlan, options: TwinOptions) {
    this.#bed = bed;
    this.#plan = plan;
    this.#options = options;
    this.#twins = {
      plain: new Twin("plain", plan.seed, bed.plain),
      unmanaged: new Twin("unmanaged", plan.seed, bed.cluster),
      managed: new Twin("managed", plan.seed, bed.cluster),
    };
  }

  async run(): Promise<TwinRound> {
    const since = new Date().toISOString();
    try {
      await this.#create();
      await this.#takeSteps();
    } catch (error) {
      this.#record([{ role: "managed", fact: "the round", expected: "complete", found: String(error) }]);
      for (const host of this.#bed.cluster) if (!host.isOn) await host.boot();
    }
    if (this.#result.differences.length > 0) this.#result.evidence = await this.#evidence(since);
    await this.#remove();
    return this.#result;
  }

  async #create(): Promise<void> {
    const { guest, hosts } = this.#bed;
    await untilWhole(this.#bed);
    await Promise.all(
      Object.values(this.#twins).map(async (twin) => {
        await twin.prepare(guest, this.#plan.storage, hosts.network.record());
        const { code, stderr } = await twin.type(
          twin.role === "managed"
            ? "quorate vm define $dir/domain.xml; until virsh domstate $vm 2>&1 | grep -q running; do sleep 0.5; done"
            : "virsh define $dir/domain.xml; virsh start $vm",
        );
        if (code !== 0) throw new Error(`${twin.name} did not start: ${stderr}`);
      }),
    );
    await this.#compare();
    // Three guests that do not work would be equal too.
    if (this.#facts["disk generations"] !== "1")
      throw new Error("the plain guest does not write to its disk");
  }

  async #takeSteps(): Promise<void> {
    const result = this.#result;
    const pending = [...this.#plan.next(1, this.#facts)];
    for (let step = pending.shift(); step !== undefined && this.#areComparable(); step = pending.shift()) {
      result.steps += 1;
      if ("disturbance" in step) await this.#disturb(step.disturbance);
      else await this.#type(step);
      if (this.#haveDiverged) return await this.#requireBoot();
      // Most steps follow as soon as the twins are equal, and some after a pause, as from a person.
      await sleep(chooser(`${this.#plan.seed} ${result.steps} pause`)(0, 0, 0, 0, REACTION_MS));
      await this.#compare();
      if (pending.length === 0) pending.push(...this.#plan.next(result.steps + 1, this.#facts));
    }
    if (!this.#areComparable()) return;
    await sleep(REACTION_MS);
    await this.#compare();
  }

  /** The guest must go on with the images that it had before the step. */
  async #requireBoot(): Promise<void> {
    const { managed } = this.#twins;
    await sleep(REACTION_MS);
    await managed.type("virsh start $vm || virsh resume $vm");
    const found = await managed.observe(this.#result.steps);
    const isRequired = ({ fact }: Difference) =>
      /^I\/O errors|^config\/devices\/disk\/source\/@file/.test(fact);
    this.#record(
      withRole("managed", compareFacts({ ...this.#facts, "I/O errors": "0" }, found).filter(isRequired)),
    );
  }

  /** After a difference in more than the XML, all further ones would only follow from it. */
  #areComparable(): boolean {
    return this.#result.differences.every(({ fact }) => isXmlFact(fact));
  }

  async #type({ script, undo }: Typed): Promise<void> {
    this.#logStep(script);
    const isListed = ({ commands }: { commands: string[] }) =>
      commands.some((name) => script.includes(`virsh ${name} `));
    const [plain, unmanaged, managed] = await this.#each(async (twin) => {
      const { code, stderr } = await twin.type(script);
      if (twin.role === "managed") this.#haveDiverged ||= ALLOWED.unreachable.error.test(stderr);
      if (twin.role === "plain")
        this.#haveDiverged ||= PLAIN_FAULTS.test(stderr) || ALLOWED.kept.error.test(stderr);
      if (code !== 0) this.#note(`${twin.role}: exit ${code}: ${stderr}`);
      else if (undo !== undefined && twin.role !== "managed" && isListed(ALLOWED.undone))
        await twin.type(undo);
      return { "exit code": String(code) };
    });
    const isRefused = isListed(ALLOWED.refused) || this.#haveDiverged;
    this.#record([
      ...withRole("unmanaged", compareFacts(plain, unmanaged)),
      ...withRole("managed", compareFacts(isRefused ? { "exit code": "1" } : plain, managed)),
    ]);
  }

  async #disturb(disturbance: Disturbance): Promise<void> {
    await sleep(REACTION_MS);
    this.#logStep(`# ${disturbance}`);
    const differences = await DISTURB[disturbance]({
      bed: this.#bed,
      twins: this.#twins,
      isActive: this.#facts["state"] !== "shut off",
      hadFailover: this.#plan.storage === "nbd",
      log: (line) => this.#note(line),
    });
    this.#record(withRole("managed", differences));
  }

  /** Polls until the twins are equal, and records what still differs at the limit. */
  async #compare(): Promise<void> {
    let differences: TwinDifference[] = [];
    const isNew = ({ role, fact }: TwinDifference) =>
      !this.#result.differences.some((known) => known.role === role && known.fact === fact);
    const isUnlisted = ({ fact, expected }: Difference) =>
      !ALLOWED.added.facts.some((pattern) => pattern.test(fact)) &&
      !(expected === undefined && ALLOWED.added.further.test(fact));
    const areEqual = async () => {
      const [plain, unmanaged, managed] = await this.#each((twin) => twin.observe(this.#result.steps));
      this.#facts = plain;
      if (plain["state"] !== "shut off") await this.#dropBrokenCheckpoints(wordsOf(managed["checkpoints"]));
      differences = [
        ...withRole("unmanaged", compareFacts(plain, unmanaged)),
        ...withRole("managed", compareFacts(plain, managed).filter(isUnlisted)),
      ].filter(isNew);
      // Otherwise the guest was starting or ending while it was read.
      const isSteady =
        plain["state"] !== "in shutdown" && (plain["state"] === "running") === "memory" in plain;
      return isSteady && differences.length === 0;
    };
    await waitUntil(areEqual, this.#areComparable() ? this.#options.settleMs : 2 * REACTION_MS, 500);
    this.#record(differences);
  }

  async #dropBrokenCheckpoints(kept: readonly string[]): Promise<void> {
    for (const name of wordsOf(this.#facts["checkpoints"]).filter((each) => !kept.includes(each)))
      for (const twin of [this.#twins.plain, this.#twins.unmanaged])
        await twin.type(ALLOWED.crashed.ifBroken(name));
  }

  #each(read: (twin: Twin) => Promise<Facts>): Promise<[Facts, Facts, Facts]> {
    const { plain, unmanaged, managed } = this.#twins;
    return Promise.all([read(plain), read(unmanaged), read(managed)]);
  }

  #record(differences: readonly TwinDifference[]): void {
    for (const difference of differences)
      this.#result.differences.push({ ...difference, step: this.#result.steps });
    // One line for each device.
    const subject = ({ role, fact }: TwinDifference) => `${role}: ${fact.split("/", 3).join("/")}`;
    const detail = ({ fact, expected = "absent", found = "absent" }: Difference) =>
      `${fact.split("/").slice(3).join("/")} is "${found}", not "${expected}"`;
    for (const [name, group] of Map.groupBy(differences, subject))
      this.#note(`DIFFERENCE ${name} ${group.map(detail).join("; ")}`);
  }

  #logStep(text: string): void {
    const time = new Date().toISOString().slice(11, 19);
    this.#log(
      `${text}  # step ${this.#result.steps}, ${time}, ${this.#facts["state"]} on ${this.#twins.managed.host.name}`,
    );
  }

  #note(text: string): void {
    this.#log(`#   ${text.trim().replaceAll(/\s+/g, " ")}`);
  }

  #log(line: string): void {
    this.#result.transcript.push(line);
    this.#options.log(line);
  }

  async #evidence(since: string): Promise<string> {
    const { managed } = this.#twins;
    const logs = `hostname; quorate log --since ${since} --level detail --limit 500; journalctl --quiet --unit libvirtd --since ${since} | grep -v 'no current snapshot'`;
    const outputs = [
      await managed.type("set +e; quorate status; quorate vm list; quorate vm dumpxml $vm; ls -l $dir"),
    ];
    for (const host of this.#bed.cluster) outputs.push(await host.try(logs));
    return outputs.map(({ stdout, stderr }) => stdout + stderr).join("\n");
  }

  async #remove(): Promise<void> {
    const { managed } = this.#twins;
    await managed.type("quorate vm forget --force $vm");
    const isForgotten = async () =>
      (await listVms(managed.host))?.machines.every(({ vm }) => vm !== managed.name) === true;
    await waitUntil(isForgotten, this.#options.settleMs, 500);
    await Promise.all(Object.values(this.#twins).map((twin) => twin.remove()));
    // An edit that was undone would keep the cluster degraded in the next rounds.
    for (const host of this.#bed.cluster) await host.run("rm -f /var/lib/quorate/machines/edits/*");
  }
}

function withRole(role: Role, differences: readonly Difference[]): TwinDifference[] {
  return differences.map((difference) => ({ ...difference, role }));
}
