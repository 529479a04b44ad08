import type { SeenDomain, VmRecord } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { createVmHostState } from "../src/agent/state.ts";
import { domainProblems } from "../src/domains/findings.ts";
import { DomainsLoop, type DomainSources } from "../src/domains/loop.ts";
import type { BaselineFacts } from "../src/domains/state.ts";
import type { DomainOutcome, DomainStep } from "../src/domains/steps.ts";
import { record } from "./support/master-bench.ts";

const RECORD = record({ vm: "web", definition: "stored" });
const BASELINE = {
  vm: "web",
  uuid: "u1",
  digest: "written",
  definition: "stored",
  serial: 3,
  hasCatalog: false,
};
const CONFIG = {
  ...{ node: 2, tokenUs: 1e6, memoryMib: 1024, vcpus: 2, shutdownGraceUs: 1e6, storageSettleUs: 0 },
  ...{ watchdogUs: null, storageTimeoutUs: null, followsTools: true },
};
const NO_QUORUM = { code: "NOT_QUORATE", message: "No quorum.", hint: "" } as const;

function listed(digest: string, change: Partial<SeenDomain> = {}): SeenDomain {
  const flags = { persistent: true, autostart: false, hasSavedState: false };
  return {
    name: "web",
    uuid: "u1",
    ...flags,
    catalogStamp: "",
    definition: { digest, hasOwnUser: true },
    ...change,
  };
}

/** A host that has the stopped VM web, as it wrote it. Reads complete at once, and the test answers all other steps. */
class Host {
  nowUs = 0;
  libvirt = [listed("written")];
  live = new Map<string, number>();
  unmanaged: string[] = [];
  baseline: BaselineFacts | null = BASELINE;
  stored: { node: number; record: VmRecord } = { node: 2, record: RECORD };
  isBusy = false;
  readonly codes: string[] = [];
  readonly disks: unknown[] = [];
  steps = 0;
  readonly #open: { step: DomainStep; answer: (outcome: DomainOutcome) => void }[] = [];
  #table: DomainSources["table"]["listed"] = this.libvirt;
  #timer = { atUs: Infinity, wake: () => {} };
  readonly loop = new DomainsLoop(1e6, {
    recorder: {
      run: (_state, _input, step) => {
        this.steps += 1;
        return step();
      },
    },
    nowUs: () => this.nowUs,
    wakeAfter: (delayUs, wake) => void (this.#timer = { atUs: this.nowUs + delayUs, wake }),
    sources: () => ({
      host: createVmHostState(CONFIG, { records: [] }, 1, 0),
      table: { listed: this.#table, live: this.live },
      ...{ records: [this.stored], recordsRevision: 0, desired: {}, unmanaged: this.unmanaged },
      identities: new Map([["web", { name: "web", uuid: "u1" }]]),
      baselines: new Map(this.baseline === null ? [] : [["u1", this.baseline]]),
      ...{ catalogOf: () => null, gatingOf: () => "", isBusy: () => this.isBusy },
    }),
    begin: (step, answer) => void this.#open.push({ step, answer }),
    notify: (reasons) => void this.codes.push(...reasons.map(({ code }) => code)),
    unmanagedChanged: (domains) => void this.disks.push(domains),
    ...{ select: () => {}, refusalsChanged: () => {}, warn: () => {} },
  });

  /** Lets time pass, with a poll of the reader. Returns the steps in flight. */
  after(seconds: number): DomainStep[] {
    this.#table = this.libvirt;
    this.nowUs += seconds * 1e6;
    if (this.nowUs >= this.#timer.atUs) this.#timer.wake();
    return this.review();
  }

  review(): DomainStep[] {
    this.loop.review();
    const index = this.#open.findIndex(({ step }) => step.kind === "read-list");
    if (index < 0) return this.#open.map(({ step }) => step);
    this.#table = this.libvirt;
    this.#open.splice(index, 1)[0]?.answer({ kind: "done" });
    return this.review();
  }

  answer(outcome: DomainOutcome, baseline?: Partial<BaselineFacts>): DomainStep[] {
    if (baseline !== undefined) this.baseline = { ...BASELINE, ...this.baseline, ...baseline };
    this.#open.shift()?.answer(outcome);
    return this.review();
  }

  edit(digest: string, seconds = 0): DomainStep[] {
    this.libvirt = [listed(digest)];
    return this.after(seconds);
  }
}

it("takes no step at rest", () => {
  const host = new Host();
  host.after(0);
  const { steps } = host;
  expect([host.after(1), host.after(1), host.steps]).toEqual([[], [], steps]);
});

describe("an edit", () => {
  it("is stored, and libvirt's text is replaced only after the last of a series", () => {
    const host = new Host();
    for (const serial of [3, 4, 5, 6]) {
      const seen = `edit ${serial}`;
      expect(host.edit(seen, 0.6)).toMatchObject([{ kind: "store-edit", seen, basedOn: serial }]);
      const baseline = { digest: seen, definition: null, serial: serial + 1 };
      expect(host.answer({ kind: "committed", obstacles: [] }, baseline)).toEqual([]);
    }
    expect(host.after(1)).toMatchObject([{ kind: "define", seen: "edit 6", followsEdit: true }]);
    expect(host.codes).toEqual([]);
  });

  it("outlasts 10 s without a quorum, and is then kept in a file before it is replaced", () => {
    const host = new Host();
    host.edit("edit");
    for (let second = 0; second < 10; second++) {
      host.answer({ kind: "refused", error: NO_QUORUM });
      expect(host.after(1)).toMatchObject([{ kind: "store-edit" }]);
    }
    expect(host.answer({ kind: "refused", error: NO_QUORUM })).toMatchObject([
      { kind: "keep", as: "undone" },
    ]);
    const next = host.answer({ kind: "kept", path: "/edit.xml" }, { digest: "edit", definition: null });
    expect([next, host.codes]).toMatchObject([[{ kind: "define", seen: "edit" }], ["VM_EDIT_UNDONE"]]);
  });

  it("that cannot be written anywhere stays in libvirt, and becomes a problem", () => {
    const host = new Host();
    host.edit("edit");
    host.answer({ kind: "refused", error: { ...NO_QUORUM, code: "UNSAFE" } });
    host.answer({ kind: "failed", error: { code: "DISK_FULL", message: "No space.", hint: "" } });
    expect(host.after(16)).toMatchObject([{ kind: "keep" }]);
    const problem = { code: "VM_DOMAIN_OUTDATED", message: mentioning("No space") };
    expect(domainProblems(host.loop.state, host.nowUs)).toMatchObject([problem]);
  });

  it("that the reader has not seen yet is stored before the domain of a moved VM is removed", () => {
    const host = new Host();
    host.after(0);
    host.libvirt = [listed("edit")];
    host.stored = { node: 4, record: RECORD };
    expect(host.review()).toMatchObject([{ kind: "store-edit", seen: "edit" }]);
    const next = host.answer({ kind: "committed", obstacles: [] }, { digest: "edit" });
    expect(next).toMatchObject([{ kind: "undefine", seen: "edit", storesCatalog: true }]);
    [host.libvirt, host.baseline] = [[], null];
    expect([host.answer({ kind: "done" }), host.codes]).toEqual([[], ["VM_DOMAIN_REMOVED"]]);
  });

  it("may undefine the domain first", () => {
    const host = new Host();
    host.libvirt = [];
    expect([host.after(0), host.after(2)]).toEqual([[], []]);
    expect(host.edit("edit")).toMatchObject([{ kind: "store-edit" }]);
  });

  it("deletes no snapshot by that, even if the domain is back before the core has acted", () => {
    const host = new Host();
    host.baseline = { ...BASELINE, hasCatalog: true };
    host.after(0);
    [host.isBusy, host.libvirt] = [true, []];
    host.after(0);
    host.isBusy = false;
    expect(host.edit("edit")).toMatchObject([{ kind: "clear-baseline-catalog" }]);
  });

  it("is not what a failed revert has left", () => {
    const host = new Host();
    host.libvirt = [listed("", { definition: { digest: "old", hasOwnUser: true, isUnsaved: true } })];
    expect(host.after(0)).toMatchObject([{ kind: "keep", as: "replaced" }]);
  });

  it("waits while libvirt waits for this host", () => {
    const host = new Host();
    host.isBusy = true;
    expect(host.edit("edit")).toEqual([]);
    host.isBusy = false;
    expect(host.review()).toMatchObject([{ kind: "store-edit" }]);
  });
});

it("keeps the saved state of a stopped VM until another host has the VM", () => {
  const host = new Host();
  host.libvirt = [listed("written", { hasSavedState: true })];
  expect(host.after(0)).toEqual([]);
  host.stored = { node: 4, record: RECORD };
  expect(host.review()).toMatchObject([{ kind: "discard-saved-state" }]);
});

describe("somebody else's domain", () => {
  it.each([{ uuid: "u2" }, { name: "other" }, { name: "other", uuid: "u2" }])(
    "is not changed: %o",
    (identity) => {
      const host = new Host();
      host.baseline = null;
      host.libvirt = [listed("theirs", { ...identity, autostart: true, hasSavedState: true })];
      host.stored = { node: 4, record: RECORD };
      expect(host.after(0)).toEqual([]);
    },
  );

  it("stays when it has replaced that of a forgotten VM", () => {
    const host = new Host();
    host.stored = { node: 2, record: { ...RECORD, wanted: "undefined" } };
    host.libvirt = [listed("", { hasSavedState: true, definition: { digest: "theirs", hasOwnUser: false } })];
    expect(host.after(0)).toMatchObject([{ kind: "delete-baseline" }]);
  });

  it("is reported at once, and with its disks even while their file server hangs", () => {
    const host = new Host();
    host.unmanaged = ["plain"];
    host.after(0);
    expect(host.disks).toEqual([[{ domain: "plain" }]]);
    host.live = new Map([["plain", 1]]);
    expect(host.after(0)).toMatchObject([{ kind: "read-disks" }, { kind: "resolve-disks" }]);
    host.answer({ kind: "compared", images: [] });
    expect(host.disks.at(-1)).toEqual([]);
  });
});
