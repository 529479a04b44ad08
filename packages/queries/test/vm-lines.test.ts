import {
  type KnownVms,
  lostStorageText,
  vmGuarantees,
  vmLines,
  vmStatusRows,
  vmsStatus,
  vmTable,
  proofNeeded,
  relocatable,
  shuttingDownOf,
} from "../src/index.ts";
import { describe, expect, it } from "vitest";
import { GIVEN, known, record, report, WAITS } from "./vm-fixture.ts";

describe("managed VMs", () => {
  it("are listed in one table, with what each waits for and which ones a lease cannot fence", () => {
    expect(vmTable(vmLines(known(), known()))).toBe(
      `NAME  NODE  STATE    WANTED   PRIO  MEMORY    VCPUS  WITHOUT QUORUM  RELOCATABLE
db    -     stopped  running  5     4096 MiB  2      pauses          yes
disk  4     running  running  0     96 MiB    1      runs on         no: local disk
old   -     stopped  stopped  0     96 MiB    1      pauses          yes
raw   4     running  running  0     96 MiB    1      pauses          not by lease
web   2     running  running  0     96 MiB    1      pauses          yes
${WAITS}
disk: disk vda is on this host only (/var/disk.img)
disk: to keep a copy of its local disks on a second host: quorate vm replicate disk
raw: Quorate cannot cut off all of its disks and networks
`,
    );
    expect(vmTable([])).toContain("quorate vm define FILE");
  });

  it("are not called relocatable while no other host could start them", () => {
    const own = known({ noOtherHost: [{ why: "node 4: drained", vms: ["db", "web"] }] });
    const text = vmTable(vmLines(own, own));
    expect(text.match(/^\w+(?= .* no: no other host$)/gm)).toEqual(["db", "web"]);
    expect(text.match(/^\w+(?=: .*node 4: drained)/gm)).toEqual(["web"]);
    const status = vmsStatus({ value: { own, master: own }, ageMs: 0, problem: "" });
    expect(status?.notRelocatable.map(({ vm }) => vm)).toEqual(["disk", "raw", "web"]);
  });

  it("are of unknown relocatability while no master has checked it", () => {
    for (const master of [null, known({ noOtherHost: undefined }), known({ table: [] })])
      expect(vmTable(vmLines(known(), master))).toMatch(/^web .* unknown$/m);
  });

  it("are listed in linear time, not quadratic", () => {
    const readsFor = (count: number) => {
      let reads = 0;
      const counted = (vm: string) =>
        Object.defineProperty(record(vm), "vm", { enumerable: true, get: () => ((reads += 1), vm) });
      const records = Array.from({ length: count }, (_, index) => counted(`vm${index}`));
      vmLines(known({ reports: [report(2, records)] }), null);
      return reads;
    };
    expect(readsFor(400) / readsFor(200)).toBeLessThan(2.5);
  });

  it("show changes that were made to a running VM outside Quorate", () => {
    const file = "/snap/web.b1";
    const own = known({ obstacles: [] });
    const [two] = own.reports;
    if (two === undefined) throw new Error("no report");
    const change = { snapshot: file, storage: "local", gated: false } as const;
    const given = { definition: "d", gated: false, given: ["interface vnet0"] };
    const started = (instance: (typeof two.copies)[number]) => ({ ...instance, vm: "old", placement: null });
    const reports = [
      {
        ...two,
        records: two.records.map((each) => (each.vm === "web" ? { ...each, ...change } : each)),
        copies: two.copies.flatMap((instance) => [
          { ...instance, state: "paused" as const, held: true },
          started(instance),
        ]),
      },
      report(8, [record("nic", { started: given })], ["nic"]),
    ];
    const text = vmTable(vmLines({ ...own, reports, table: [] }, null));
    expect(text).toMatch(/^web .* paused .* no: snapshot$/m);
    expect(text).toMatch(/^web: somebody paused it without Quorate.*virsh resume web$/m);
    expect(text).toMatch(/^nic .* not by lease$/m);
    expect(text).toMatch(/^nic: interface vnet0 was attached while it ran/m);
    expect(text).toMatch(/^old: it runs on node 2 although it should be stopped.*quorate vm start old$/m);
  });

  it("are described by their newest record, and name the host that stores it", () => {
    const lines = vmLines(known(), null);
    expect(lines.map(({ vm, node, keeper }) => [vm, node, keeper])).toEqual([
      ["db", null, 4],
      ["disk", 4, 4],
      ["old", null, 2],
      ["raw", 4, 4],
      ["web", 2, 2],
    ]);
  });

  it("are marked when they are cut off or moving", () => {
    const cut = known();
    const instance = cut.reports[0]?.copies[0];
    if (instance !== undefined) instance.confirmed = false;
    const moving = { vm: "raw", owner: 4, placement: GIVEN, movingTo: 8 };
    const text = vmTable(vmLines(cut, { ...cut, table: [moving] }));
    expect(text).toMatch(/^web +2 +running, cut off/m);
    expect(text).toMatch(/^raw +4 +moving to 8/m);
  });
});

describe("VMs in the status", () => {
  const reply = (own: KnownVms, master: KnownVms | null = own) => ({
    value: { own, master },
    ageMs: 0,
    problem: "",
  });

  it("are counted, and those that wait or cannot be relocated are listed", () => {
    expect(vmStatusRows(vmsStatus(reply(known())))).toEqual([
      "3 run, 1 waits, 1 stopped",
      WAITS,
      "disk: if its host fails, it stays down: disk vda is on this host only (/var/disk.img). To keep a copy on a second host: quorate vm replicate disk",
      "raw: if its host fails, it is not started elsewhere at once: Quorate cannot cut off all of its disks and networks; when node 4 is silent, it waits until you switch that host off and confirm it: quorate node confirm-off 4",
    ]);
    expect(vmStatusRows(vmsStatus(reply(known(), null)))[0]).toContain("no master is known");
    expect(vmStatusRows(vmsStatus(null))).toEqual([]);
  });

  it("are not counted as stopped while they may still run", () => {
    const reports = [report(2, [record("web", { wanted: "stopped" })], ["web"])];
    const status = vmsStatus(reply(known({ reports, forgotten: [{ vm: "gone", node: 4 }] })));
    expect(status).toMatchObject({ stopped: 0, stopping: [{ vm: "web" }, { vm: "gone" }] });
    expect(vmStatusRows(status).slice(1)).toEqual(status?.stopping?.map(({ why }) => why));
  });

  it("are named after `vm forget` until their host reports their end", () => {
    const gone = record("gone", { wanted: "undefined" });
    const found = (running: string[], change: Partial<KnownVms> = {}) => {
      const own = known({ reports: [report(2, [gone, record("web")], running)], ...change });
      return shuttingDownOf({ own, master: own });
    };
    expect(found(["gone", "web"])).toEqual([{ vm: "gone", node: 2 }]);
    expect(found(["web"])).toEqual([]);
    expect(found(["gone"], { silent: [2] })).toEqual([]);
    expect(found(["gone"], { forgotten: [{ vm: "gone", node: 2 }] })).toEqual([]);
  });

  it("are not counted as stopped when they were started outside Quorate", () => {
    const own = report(2, [record("old", { wanted: "stopped", released: { to: null } })], ["old"]);
    const reports = [{ ...own, copies: own.copies.map((instance) => ({ ...instance, placement: null })) }];
    expect(vmsStatus(reply(known({ reports })))).toMatchObject({ stopped: 0, stopping: [{ vm: "old" }] });
  });

  it("show which hosts have a power device, and the results of power-offs", () => {
    const own = known({
      powerDevices: [2, 4],
      offProofs: [{ node: 8, witness: "operator", agoMs: 4200 }],
      offAttempts: [{ node: 2, failures: 3, why: "no route." }],
    });
    expect(vmStatusRows(vmsStatus(reply(own))).slice(3)).toEqual([
      "raw: if its host fails, it is not started elsewhere at once: Quorate cannot cut off all of its disks and networks; when node 4 is silent, its power device switches it off first",
      "power devices: node 2, node 4",
      "node 8 is off, as an operator confirmed 4 s ago",
      "node 2 is being switched off by its power device; it failed 3 times, the last time: no route.",
    ]);
    expect(vmTable(vmLines(own, own))).toMatch(/^raw +.* by power device$/m);
    const beside = (change: Partial<KnownVms>) => vmGuarantees(reply(known(change)))[1];
    expect(beside({})).toMatchObject({ inForce: false, detail: expect.stringContaining("confirm-off") });
    expect(beside({ powerDevices: [2] })).toMatchObject({
      inForce: false,
      detail: expect.stringContaining("not node 4"),
    });
    expect(beside({ powerDevices: [2, 4] })).toMatchObject({ inForce: true });
    const broken = { code: "TOOL_MISSING" as const, message: "none.", facts: { subject: "power-device/2" } };
    expect(beside({ powerDevices: [2, 4], problems: [broken] })).toMatchObject({ inForce: false });
  });

  it("show an unreachable storage, the affected nodes, and whether the fault is in the storage", () => {
    const SAN = "10.0.9.1:10809";
    const base = known();
    const needing = record("web", { storages: [SAN] });
    const lost = (...nodes: number[]) => {
      const reports = base.reports.map((each) => ({
        ...each,
        records: each.node === 2 ? [needing] : each.records,
        storageGone: nodes.includes(each.node) ? [SAN] : [],
      }));
      return { ...base, reports };
    };
    const textOf = (own: KnownVms) =>
      vmsStatus(reply(own))?.lostStorages.map((each) => lostStorageText(each));
    expect(textOf(lost())).toEqual([]);
    expect(textOf(lost(2))).toEqual([
      `Storage ${SAN} does not answer node 2: no VM that needs it is started there. Needed there by web.`,
    ]);
    expect(textOf(lost(2, 4))?.[0]).toContain(`answers none of the nodes 2, 4: the fault is in the storage`);
    const table = vmTable(vmLines(lost(2), lost(2)));
    expect(table).toContain(`web: its storage ${SAN} does not answer node 2`);
  });

  it("show protection by a watchdog with its delay, and a host that is about to be reset", () => {
    const raw = record("raw", { gated: false, watchdogUs: 10_000_000 });
    const watchdog = { timeoutMs: 10_000, state: "starving" as const };
    const own = known({ reports: [report(4, [raw], ["raw"])], watchdog });
    const [line] = vmLines(own, own);
    expect(line === undefined ? "" : relocatable(line)).toBe("by watchdog");
    expect(line === undefined ? "" : proofNeeded(line)).toContain("a token and 33 s");
    const rows = vmStatusRows(vmsStatus(reply(own)));
    expect(rows).toContain("the watchdog of this host IS NOT FED and resets it within 10 s");
    expect(vmGuarantees(reply(own)).at(-1)?.detail).toContain("33 s and a token after that host is fenced");
  });

  it("report which fencing guarantees are actually in force", () => {
    expect(vmGuarantees(null)).toEqual([]);
    const inForce = (own: KnownVms) =>
      vmGuarantees(reply(own)).map(({ name, inForce: is }) => `${name}: ${is}`);
    expect(inForce(known())).toEqual(["machines' gates: true", "machines beside the gates: false"]);
    const problem = {
      code: "TOOL_FAILED" as const,
      message: "nft.",
      facts: { subject: "gates/renew-gates", failures: 2 },
    };
    expect(inForce(known({ problems: [problem] }))[0]).toBe("machines' gates: false");
    const silent = { value: null, ageMs: null, problem: "Nobody answers." };
    expect(vmGuarantees(silent)[0]).toMatchObject({ inForce: false, detail: "Nobody answers." });
  });
});
