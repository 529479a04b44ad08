/** The VM side of a played host. It carries out every order and command at once, and reports as a real host does. */
import {
  comparePlacements,
  type DesiredVm,
  type PlacementName,
  type VmAssignment,
  type VmOrder,
  type VmRecord,
  type VmReport,
  type VmTopic,
} from "../../../packages/contracts/src/index.ts";
import { ReportSender, samePlacement, settingsAfter } from "../../../packages/core-vm/src/index.ts";
import { monotonicUs } from "../../../packages/runtime/src/index.ts";

/** The fields in which a played host's report follows the real host's, so that it claims the same version and offer. */
export type Likeness = Pick<VmReport, "features" | "offer" | "processor" | "watchdogUs">;

export type Publish = (topic: VmTopic, message: object) => void;

const INCARNATION = 1;
/** Played hosts are larger than the real one, so that a dead host's VMs go to them. */
const CAPACITY = { memoryMib: 1024 * 1024, vcpus: 128 };

export class PlayedHost {
  readonly node: number;
  readonly #records: Map<string, VmRecord>;
  readonly #publish: Publish;
  #adopted: PlacementName = { term: 0, number: 0 };
  #view = { term: 0, number: 0 };
  #likeness: Likeness | undefined;
  #sequence = 0;
  readonly #sender = new ReportSender();
  /** The report is built again only after a change. */
  #built: Omit<VmReport, "sequence"> | undefined;

  constructor(node: number, records: readonly VmRecord[], publish: Publish) {
    this.node = node;
    this.#records = new Map(records.map((record) => [record.vm, record]));
    this.#publish = publish;
  }

  get runningVms(): string[] {
    return [...this.#records.values()].flatMap(({ vm, released }) => (released === null ? vm : []));
  }

  resemble(likeness: Likeness): void {
    this.#likeness = likeness;
    this.#built = undefined;
  }

  onAssignment({
    term,
    number,
    view,
    orders,
  }: Pick<VmAssignment, "term" | "number" | "view" | "orders">): void {
    if (comparePlacements({ term, number }, this.#adopted) <= 0) return;
    this.#adopted = { term, number };
    this.#view = view;
    for (const order of orders) this.#obey(order);
    this.#reportChange();
  }

  onCommand(desired: DesiredVm): void {
    const record = this.#records.get(desired.record.vm);
    if (record === undefined || (record.applied ?? 0) >= desired.serial) return;
    this.#revise(record, { ...settingsAfter(record.applied, desired), applied: desired.serial });
    this.#reportChange();
  }

  report(): void {
    if (this.#likeness === undefined) return;
    this.#built ??= this.#body(this.#likeness);
    this.#sequence += 1;
    const report = { ...this.#built, sequence: this.#sequence };
    const unchanged = this.#sender.abridge(report, true, monotonicUs());
    this.#publish(unchanged === null ? "report" : "report-unchanged", unchanged ?? report);
  }

  onReportWanted(sequence: number | undefined): void {
    if (this.#sender.want(sequence)) this.report();
  }

  #reportChange(): void {
    this.#built = undefined;
    this.report();
  }

  #body(likeness: Likeness): Omit<VmReport, "sequence"> {
    const records = [...this.#records.values()].sort((left, right) => (left.vm < right.vm ? -1 : 1));
    return {
      node: this.node,
      incarnation: INCARNATION,
      adopted: this.#adopted,
      view: this.#view,
      copies: records
        .filter(({ released }) => released === null)
        .map(({ vm, placement }) => ({ vm, state: "running", placement, confirmed: true, wasOut: false })),
      records,
      failures: [],
      storageGone: [],
      bridges: ["vmbr0"],
      ...CAPACITY,
      ...likeness,
    };
  }

  #obey(order: VmOrder): void {
    const record = this.#records.get(order.vm);
    if (order.kind === "run") {
      const { placement } = order;
      if (samePlacement(record?.placement, placement)) return;
      const started = { definition: order.record.definition, gated: true };
      const claimed = {
        ...order.record,
        placement,
        revision: 1,
        firstNode: undefined,
        started,
        released: null,
      };
      this.#records.set(order.vm, claimed);
    } else if (order.kind === "incoming" || order.kind === "migrate") {
      throw new Error("a played host cannot take part in a live migration");
    } else if (order.kind === "destroy" && order.forget) this.#records.delete(order.vm);
    else if (record?.released === null) this.#revise(record, { released: { to: null } });
  }

  #revise(record: VmRecord, change: Partial<VmRecord>): void {
    this.#records.set(record.vm, { ...record, ...change, revision: record.revision + 1 });
  }
}
