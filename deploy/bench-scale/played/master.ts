/** The played master of a real member: it orders that host to run the VMs that it has records of. */
import {
  isSameJson,
  type VmAssignment,
  type VmOrder,
  type VmReport,
} from "../../../packages/contracts/src/index.ts";
import { MASTER } from "../cluster.ts";
import type { Publish } from "./host.ts";
import { PLAYED_VIEW } from "./voters.ts";

export class PlayedMaster {
  readonly #publish: Publish;
  readonly #placements = new Map<string, number>();
  #counter = 1;
  #report: VmReport | undefined;
  #assignment: VmAssignment | undefined;

  constructor(publish: Publish) {
    this.#publish = publish;
  }

  onReport(report: VmReport): void {
    const { node, incarnation, records } = report;
    this.#report = report;
    const { term } = PLAYED_VIEW;
    const orders = records.map((record): VmOrder => {
      const number = this.#placements.getOrInsertComputed(record.vm, () => ++this.#counter);
      return { kind: "run", vm: record.vm, placement: { term, number }, record, waitUs: 0 };
    });
    if (incarnation === this.#assignment?.incarnation && isSameJson(orders, this.#assignment.orders)) return;
    const number = ++this.#counter;
    this.#assignment = { term, view: PLAYED_VIEW, number, from: MASTER, to: node, incarnation, orders };
    this.assign();
  }

  assign(): void {
    if (this.#assignment === undefined || this.#report === undefined) return;
    const { orders: _orders, ...head } = this.#assignment;
    const hasBody = this.#report.adopted.number === head.number;
    this.#publish(hasBody ? "statement-unchanged" : "statement", hasBody ? head : this.#assignment);
  }
}
