type Entry<Payload> = { atUs: number; order: number; payload: Payload };

/** A binary heap of events, ordered by time. Events with equal times keep their order of insertion. */
export class EventQueue<Payload> {
  private readonly heap: Entry<Payload>[] = [];
  private orders = 0;

  push(atUs: number, payload: Payload): void {
    const { heap } = this;
    const entry = { atUs, order: this.orders++, payload };
    let index = heap.length;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      const above = heap[parent];
      if (above === undefined || !isBefore(entry, above)) break;
      heap[index] = above;
      index = parent;
    }
    heap[index] = entry;
  }

  pop(untilUs: number): { atUs: number; payload: Payload } | undefined {
    const first = this.heap[0];
    if (first === undefined || first.atUs > untilUs) return undefined;
    const last = this.heap.pop();
    if (last === undefined) return undefined;
    if (this.heap.length > 0) this.sink(last);
    return first;
  }

  /** Sifts `entry` down from the root to its position. */
  private sink(entry: Entry<Payload>): void {
    const { heap } = this;
    let index = 0;
    // The loop never reads past the end of the array, because one such read makes V8 deoptimise all reads here.
    for (let child = 1; child < heap.length; child = index * 2 + 1) {
      let least = heap[child];
      if (least === undefined) break;
      const right = child + 1 < heap.length ? heap[child + 1] : undefined;
      if (right !== undefined && isBefore(right, least)) {
        child += 1;
        least = right;
      }
      if (!isBefore(least, entry)) break;
      heap[index] = least;
      index = child;
    }
    heap[index] = entry;
  }
}

function isBefore(left: Entry<unknown>, right: Entry<unknown>): boolean {
  return left.atUs < right.atUs || (left.atUs === right.atUs && left.order < right.order);
}
