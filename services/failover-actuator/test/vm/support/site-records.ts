import type { RecordEntry, RecordWrite } from "@quorate/contracts";
import { definitionDigest } from "@quorate/host/resources";

/** The cluster records of a test cluster. All its hosts share this one store, which needs no quorum. */
export class SiteRecords {
  readonly #entries = new Map<string, RecordEntry>();
  readonly #documents = new Map<string, string>();
  #version = 1;
  /** The newest term that any host's evaluator has published. */
  term = 1;

  get ref() {
    return { term: 1, version: this.#version, writer: "master" };
  }

  read() {
    const delta = { ref: this.ref, origin: null, since: null, entries: [...this.#entries.values()] };
    return { term: this.term, delta };
  }

  textsOf(digests: readonly string[]): string[] {
    return digests.flatMap((digest) => this.#documents.get(digest) ?? []);
  }

  commit({ writes, texts }: { writes: readonly RecordWrite[]; texts: readonly string[] }) {
    for (const text of texts) this.#documents.set(definitionDigest(text), text);
    const isConflict = writes.some(
      ({ key, expected }) => (this.#entries.get(key)?.version ?? 0) !== expected,
    );
    if (isConflict) return { isConflict };
    this.#version += 1;
    for (const { key, value, documents } of writes)
      this.#entries.set(key, { key, value, documents, version: this.#version });
    return { isConflict };
  }
}
