import type { KnownVms } from "../src/index.ts";
import {
  type ReplicatedVm,
  SAFE_DEFAULTS,
  VM_FEATURES,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";

export const GIVEN = { term: 3, number: 100 };

export function record(vm: string, change: Partial<VmRecord> = {}): VmRecord {
  return {
    vm,
    placement: GIVEN,
    revision: 1,
    definition: "d",
    memoryMib: 96,
    vcpus: 1,
    prio: 0,
    wanted: "running",
    storage: "shared",
    storages: [],
    gated: true,
    released: null,
    ...change,
  };
}

export function report(node: number, records: VmRecord[], running: string[] = []): VmReport {
  return {
    node,
    incarnation: 1,
    sequence: 1,
    adopted: GIVEN,
    view: { term: 3, number: 1 },
    copies: running.map((vm) => ({
      vm,
      state: "running" as const,
      placement: GIVEN,
      confirmed: true,
      wasOut: false,
    })),
    records,
    failures: [],
    memoryMib: 1000,
    vcpus: 4,
    storageGone: [],
    features: VM_FEATURES.filter((feature) => feature !== SAFE_DEFAULTS),
  };
}

export const WAITS = "db waits: no host has room for 4096 MiB.";

/**
 * A sample cluster: web runs, no host has capacity for db, old is stopped and has no owner, and disk has a local disk.
 */
export function known(change: Partial<KnownVms> = {}): KnownVms {
  const reports = [
    report(2, [record("old", { wanted: "stopped", released: { to: null } }), record("web")], ["web"]),
    report(
      4,
      [
        record("db", { memoryMib: 4096, vcpus: 2, prio: 5, released: { to: null } }),
        record("disk", {
          storage: "local",
          gated: false,
          unprotected: { revision: 1, stage: "open", cause: "disk" },
        }),
        record("gone", { wanted: "undefined", released: { to: null } }),
        record("raw", { gated: false }),
        record("web", { placement: { term: 2, number: 7 }, released: { to: null } }),
      ],
      ["disk", "raw"],
    ),
  ];
  const entry = (vm: string, owner: number | null) => ({ vm, owner, placement: GIVEN, movingTo: null });
  return {
    ok: true,
    report: reports[1] ?? null,
    reports,
    table: [entry("db", null), entry("disk", 4), entry("old", null), entry("raw", 4), entry("web", 2)],
    blocked: [{ vm: "db", reason: { code: "VM_NO_ROOM", message: WAITS } }],
    obstacles: [{ vm: "disk", obstacles: ["disk vda is on this host only (/var/disk.img)"] }],
    noOtherHost: [],
    problems: [],
    ...change,
  };
}

export type Copy = ReplicatedVm["copies"][number];

export function copy(node: number, state: string | null, change: Partial<Copy> = {}): Copy {
  return { node, paths: [`/images/${node}.img`], isRecordedCurrent: state === "current", state, ...change };
}

export function replicated(vm: string, copies: Copy[], change: Partial<ReplicatedVm> = {}): ReplicatedVm {
  const disks = [{ target: "vda", path: "/images/2.img", sizeBytes: 10 * 1024 ** 3 }];
  return { vm, storage: "replicated-0a1b2c3d", port: 17_400, disks, copies, ...change };
}

/** A cluster in which all these VMs run on node 2, or wait without a host. */
export function withReplicated(vms: ReplicatedVm[], isRunning = true): KnownVms {
  const names = vms.map(({ vm }) => vm);
  const records = names.map((vm) => record(vm, { released: isRunning ? null : { to: null } }));
  const reason = (vm: string) => ({ code: "VM_NO_CURRENT_COPY" as const, message: `${vm} waits.` });
  return known({
    reports: [report(2, records, isRunning ? names : []), report(4, [])],
    table: names.map((vm) => ({ vm, owner: isRunning ? 2 : null, placement: GIVEN, movingTo: null })),
    blocked: isRunning ? [] : names.map((vm) => ({ vm, reason: reason(vm) })),
    obstacles: [],
    replicated: vms,
  });
}
