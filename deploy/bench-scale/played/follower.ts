/** How a played host follows the cluster's records of the real master: it fetches each change, and stores only its ref. */
import type {
  DesiredVm,
  RecordsDelta,
  RecordsRef,
  RecordsStatus,
  RecordsSync,
} from "../../../packages/contracts/src/index.ts";
import { compareRecordsRefs } from "../../../packages/core-config/src/index.ts";
import { VM_KEY_PREFIX } from "./seed.ts";

type Fetch = (
  verb: "records-get" | "records-read",
  since: RecordsRef,
) => Promise<{ delta: RecordsDelta | null } | null>;

export class RecordsFollower {
  readonly #fetch: Fetch;
  #stored: RecordsRef;
  #read: RecordsRef;

  constructor(ref: RecordsRef, fetch: Fetch) {
    this.#fetch = fetch;
    this.#stored = ref;
    this.#read = ref;
  }

  /** The config-distributor's part. */
  async sync({ ref, isCommitted }: RecordsSync): Promise<RecordsStatus> {
    if (compareRecordsRefs(ref, this.#stored) > 0)
      this.#stored = (await this.#fetch("records-get", this.#stored))?.delta?.ref ?? this.#stored;
    return { ref: this.#stored, isCommitted: isCommitted || ref === null, isComplete: true };
  }

  /** The failover-actuator's part. It returns the entries of VMs that have changed up to `ref`. */
  async read(ref: RecordsRef): Promise<DesiredVm[]> {
    if (compareRecordsRefs(ref, this.#read) <= 0) return [];
    const delta = (await this.#fetch("records-read", this.#read))?.delta;
    this.#read = delta?.ref ?? this.#read;
    return (delta?.entries ?? [])
      .filter(({ key }) => key.startsWith(VM_KEY_PREFIX))
      .map(({ value }) => JSON.parse(value) as DesiredVm);
  }
}
