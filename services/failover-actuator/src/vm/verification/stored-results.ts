import { join } from "node:path";
import {
  QuorateError,
  type VerificationResult,
  type StoredVerification,
  StoredVerificationSchema,
} from "@quorate/contracts";
import { readStateFile, writeStateFile } from "@quorate/runtime";

interface LocalCopy {
  readonly replication: string;
  readonly copy: string;
}

/**
 * What is known of each of this host's copies. It is stored beside the copy's metadata, and is removed with that. The
 * cluster's records would not do, because a host of an earlier version drops the fields that it does not know.
 */
export class StoredResults {
  readonly #directory: string;
  readonly #verifyingSince: number;
  readonly #known = new Map<string, StoredVerification & { copy: string }>();

  /** `verifyingSince` is the first incarnation after the last one of a release that could leave holes in a copy. */
  constructor(stateDirectory: string, verifyingSince: number) {
    this.#directory = join(stateDirectory, "replication");
    this.#verifyingSince = verifyingSince;
  }

  of(local: LocalCopy): { isUnverified: boolean; sinceMs: number; result: VerificationResult | undefined } {
    const { verifiedIn, createdAtMs = 0, result } = this.#read(local);
    return {
      isUnverified: verifiedIn !== this.#verifyingSince,
      sinceMs: result?.atMs ?? createdAtMs,
      result,
    };
  }

  /** Throws QuorateError. */
  created(local: LocalCopy): Promise<void> {
    return this.#write(local, { verifiedIn: this.#verifyingSince, createdAtMs: Date.now() });
  }

  /** Throws QuorateError. */
  compared(local: LocalCopy, result: VerificationResult, isWhole: boolean): Promise<void> {
    const verifiedIn = isWhole ? this.#verifyingSince : this.#read(local).verifiedIn;
    return this.#write(local, { verifiedIn, result });
  }

  #read({ replication, copy }: LocalCopy): StoredVerification {
    const known = this.#known.get(replication);
    if (known?.copy === copy) return known;
    let stored: StoredVerification = {};
    try {
      stored = readStateFile(this.#path(replication), StoredVerificationSchema) ?? {};
    } catch (error) {
      // A damaged file costs one comparison, which replaces it.
      if (!(error instanceof QuorateError)) throw error;
    }
    this.#known.set(replication, { ...stored, copy });
    return stored;
  }

  async #write({ replication, copy }: LocalCopy, stored: StoredVerification): Promise<void> {
    await writeStateFile(this.#path(replication), stored);
    this.#known.set(replication, { ...stored, copy });
  }

  #path(replication: string): string {
    return join(this.#directory, replication, "verification.state");
  }
}
