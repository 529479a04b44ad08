import { HostNames, type ReplicatedVm } from "@quorate/contracts";
import {
  groupByCause,
  keptCopiesNotes,
  type KnownVms,
  statusOf,
  vmLines,
  VmListSchema,
  vmList,
  vmTable,
} from "@quorate/queries";
import { type Copy, copy, known, replicated, withReplicated } from "@quorate/queries/test/vm-fixture";
import { describe, expect, it } from "vitest";
import { PLAIN, statusText } from "../../src/commands/status/status-text.ts";
import { notesText } from "../../src/commands/vm/definition-notes.ts";
import { diskRows } from "../../src/commands/vm/disk-rows.ts";
import { reply, snapshot } from "../status-fixture.ts";

const CURRENT = copy(2, "current");
const cluster = (copies: Copy[], change: Partial<ReplicatedVm> = {}, isRunning = true) =>
  withReplicated([replicated("my db", copies, change)], isRunning);
const status = (own: KnownVms) => statusOf(snapshot({ machines: reply({ own, master: own }, 0) }));
const remedies = (own: KnownVms) =>
  status(own).degraded.map(({ code, facts }) => `${code}: ${String(facts?.["remedy"])}`);
const ofLine = <Result>(own: KnownVms, of: (line: ReturnType<typeof vmLines>[number]) => Result[]) =>
  vmLines(own, own).flatMap(of);

describe("the status of a replicated VM", () => {
  it("is not degraded with two current copies, unless the host of one is silent", () => {
    const own = cluster([CURRENT, copy(4, "current")]);
    expect(status(own).degraded).toEqual([]);
    const list = vmList({ own, master: { ...own, silent: [4] } });
    expect(VmListSchema.parse(list).machines[0]?.replication?.copies.map(({ state }) => state)).toEqual([
      "current",
      null,
    ]);
  });

  it.each<[Copy[], Partial<ReplicatedVm>, RegExp]>([
    [[CURRENT, copy(4, "resyncing", { percent: 40 })], {}, /Wait/],
    [[CURRENT, copy(4, null)], {}, /Bring node 4 back/],
    [[CURRENT, copy(4, "failed")], {}, /repair the disk on node 4/],
    [[CURRENT, copy(4, "outdated")], {}, /TCP port 17400/],
    [[CURRENT, copy(4, "preparing", { failure: "No module." })], {}, /Fix that error on node 4/],
    [
      [copy(2, "current", { failure: "It has grown." }), copy(4, "incomplete")],
      {},
      /Fix that error on node 2/,
    ],
    [[CURRENT], {}, /: quorate vm replicate 'my db'$/],
    [[CURRENT], { isEnding: true }, /: quorate vm unreplicate 'my db'$/],
    [
      [copy(2, "awaiting-restart"), copy(4, "preparing")],
      {},
      /restart it now: quorate vm replicate 'my db' --restart$/,
    ],
  ])("has a remedy for each way of lacking a copy (%#)", (copies, change, remedy) => {
    expect(remedies(cluster(copies, change))).toEqual([
      expect.stringMatching(`^replication_degraded: .*${remedy.source}`),
    ]);
  });

  it("says once that the VM cannot fail over, and still counts it", () => {
    const own = {
      ...cluster([CURRENT, copy(4, "resyncing", { percent: 99.9 })]),
      noOtherHost: [{ why: "node 4: no current copy of its disks", vms: ["my db"] }],
    };
    const verbose = statusText(status(own), { hosts: new HostNames([]), colors: PLAIN, isVerbose: true });
    for (const text of [verbose, vmTable(vmLines(own, own))])
      expect(text.split("\n").filter((line) => /my db(:| has)/.test(line))).toEqual([
        expect.stringContaining("cannot fail over: the copy on node 4 is resyncing (99 %)."),
      ]);
    expect(status(own).machines?.notRelocatable).toHaveLength(1);
  });

  it("lists a copy whose host is away under that host", () => {
    const away = { code: "peer_away" as const, message: "Node 4 has failed.", facts: { node: 4 } };
    expect(groupByCause([away, ...status(cluster([CURRENT, copy(4, null)])).degraded])).toHaveLength(1);
  });

  it("offers use-copy only for a VM that is known not to run, and only for a copy that can be chosen", () => {
    const copies = [copy(2, null), copy(4, "unverified")];
    expect(remedies(cluster(copies, {}, false))).toEqual([
      "machine_waits: Bring back node 2. As a last resort, which may lose writes, run `quorate vm use-copy 'my db' 4`.",
    ]);
    expect(remedies({ ...cluster(copies), silent: [2] }).join()).not.toContain("use-copy");
    expect(remedies(cluster([copy(2, null), copy(4, "preparing")], {}, false)).join()).not.toContain(
      "use-copy",
    );
  });
});

describe("the commands for one replicated VM", () => {
  it("vm show lists each copy with its state, files and error", () => {
    const rows = ofLine(cluster([copy(2, null), copy(4, "failed", { failure: "I/O error." })]), diskRows);
    expect(rows.slice(1, 6).map(([, text]) => text)).toEqual([
      expect.stringMatching(/^on node 2: unknown/),
      ...["vda: /images/2.img", "on node 4: failed", "vda: /images/4.img", "error: I/O error."],
    ]);
  });

  it("vm forget names the current copy, even if the VM's host does not have it", () => {
    const notes = (copies: Copy[]) => ofLine(cluster(copies), keptCopiesNotes).join(" ");
    expect(notes([copy(2, "failed"), copy(4, "current")])).toContain(
      "current copy is on node 4 (/images/4.img)",
    );
    expect(notes([CURRENT, copy(4, "incomplete")])).toContain("(/images/4.img) is incomplete");
    expect(notes([copy(2, null), copy(4, "outdated")])).toContain("no copy is known to be current");
  });
});

describe("the hint to replicate", () => {
  it("follows what the host says of the disks, however the obstacles are worded", () => {
    const [obstacle, old] = ["vda is local", "disk vda counts as on this host only (/a.img)"];
    expect(notesText({ vm: "db", obstacles: [obstacle], replicable: true })).toContain("vm replicate db");
    expect(notesText({ vm: "db", obstacles: [old], replicable: false })).not.toContain("vm replicate");
    const own = known({ obstacles: [{ vm: "disk", obstacles: [obstacle], replicable: true }] });
    expect(vmTable(vmLines(own, own))).toContain("vm replicate disk");
  });

  it("is given with 1.1.0 for a plain local disk, and not for a snapshot, a backing image or another obstacle", () => {
    const local = "disk vda counts as on this host only (/a.img)";
    const has = (...obstacles: string[]) =>
      notesText({ vm: "my db", obstacles }).includes("replicate 'my db'\n");
    expect([
      has(local),
      has(
        local,
        "disk vdb is written to a snapshot file on this host (/b) until the snapshot is merged into c",
      ),
      has("disk vda (nbd:x) is based on an image that is on this host only (/a.img)"),
      has("the interface of type direct cannot be cut off"),
    ]).toEqual([true, false, false, false]);
  });

  it("is in vm list, and in the remedy for a VM that waits for its disk", () => {
    const reason = { code: "VM_LOCAL_STORAGE" as const, message: "disk waits." };
    const own = known({ silent: [4], blocked: [{ vm: "disk", reason }] });
    expect(vmTable(vmLines(own, own))).toContain(": quorate vm replicate disk\n");
    expect(remedies(own)).toContainEqual(expect.stringMatching(/host back.*: quorate vm replicate disk$/));
  });
});
