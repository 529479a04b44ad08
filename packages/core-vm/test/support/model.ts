import { type NodeId, receivedCode, type VmRecord } from "@quorate/contracts";
import {
  OPEN_POLICY,
  type RelocatorState,
  type SeenInstance,
  type VmHostState,
  type VmOutcome,
  type VmStep,
} from "../../src/index.ts";
import { TOKEN_US } from "./oracle.ts";

export interface Instance {
  state: SeenInstance["state"];
  /** Numbers the VM's executions. A start begins a new one, and a live migration continues the same one. */
  execution: number;
}

export interface Gate {
  network: boolean;
  storage: boolean;
  untilUs: number;
}

export interface Host {
  node: NodeId;
  boot: number;
  offsetUs: number;
  copies: Map<string, Instance>;
  gates: Map<string, Gate>;
  /** The writes that wait for an open gate, by VM, each as the execution that made it. */
  sockets: Map<string, number[]>;
  disk: VmRecord[];
  incarnation: number;
  alive: boolean;
  pausedUntilUs: number;
  inbox: (() => void)[];
  vms: VmHostState;
  relocator: RelocatorState;
  clean: number | null;
  pendingInstanceSteps: number;
  storageGone: boolean;
  migrating: Map<string, { cancelled: boolean }>;
  /**
   * Resets the host at `untilUs`. `heldBy` is the incarnation that holds the device; its exit feeds the watchdog once
   * more.
   */
  watchdog: { timeoutUs: number; untilUs: number; heldBy: number } | null;
  /** The watchdog has failed: it cannot be armed or fed, and resets nothing. */
  isWatchdogDead: boolean;
  /** How much later than its timeout the watchdog fires. */
  grainUs: number;
  /** The watchdog resets the host at this expiry. */
  expiries: 1 | 2;
}

export const NODES: NodeId[] = [1, 2, 3];
const SETTLE_US = 500_000;

export function recordOf(
  vm: string,
  change: Partial<VmRecord> = {},
): Omit<VmRecord, "placement" | "revision" | "released"> {
  return {
    vm,
    definition: vm,
    memoryMib: 100,
    vcpus: 1,
    prio: 0,
    wanted: "running",
    storage: "shared",
    storages: ["san"],
    gated: true,
    ...change,
  };
}

export function openGate(host: Host, vm: string, nowUs: number): Gate | undefined {
  const gate = host.gates.get(vm);
  return gate !== undefined && gate.untilUs > nowUs ? gate : undefined;
}

/** Whether this is a migration target that may read its storage, but can neither write nor reach the network. */
export function isOnlyReading(host: Host, vm: string, nowUs: number): boolean {
  const state = host.copies.get(vm)?.state;
  const isIdle = state === undefined || state === "incoming" || state === "incoming-complete";
  return isIdle && openGate(host, vm, nowUs)?.network !== true;
}

/** Carries out a step as the kernel and the hypervisor would. Live migrations take time and are left to `VmWorld`. */
export function execute(
  host: Host,
  step: VmStep,
  { nowUs, issuedAtUs, disks }: { nowUs: number; issuedAtUs: number; disks: Map<string, number> },
): VmOutcome {
  const instance = "vm" in step ? host.copies.get(step.vm) : undefined;
  switch (step.kind) {
    case "inspect-copies":
      return {
        kind: "copies-seen",
        copies: [...host.copies].map(([vm, { state }]) => ({
          ...{ vm, state },
          ...(state === "paused" ? { held: true } : {}),
        })),
      };
    case "inspect-gates":
      return {
        kind: "gates-seen",
        open: [...host.gates].map(([vm, { network, storage, untilUs }]) => ({
          vm,
          network,
          storage,
          remainingUs: untilUs - nowUs,
        })),
      };
    case "renew-gates": {
      if (nowUs - issuedAtUs > step.permitUs) return failed("GATE_LATE");
      const untilUs = step.leaseEndUs - host.offsetUs;
      host.gates.clear();
      for (const { vm, network, storage } of step.open) host.gates.set(vm, { network, storage, untilUs });
      return { kind: "renewed", leaseEndUs: step.leaseEndUs };
    }
    case "shut-gates":
      for (const vm of step.vms) host.gates.delete(vm);
      return { kind: "done" };
    case "reset-storage":
      if (openGate(host, step.vm, nowUs)?.storage === true) return failed("GATE_OPEN");
      host.sockets.delete(step.vm);
      return { kind: "done" };
    case "save-records":
      host.disk = step.records;
      return { kind: "done" };
    case "start-instance":
      if (instance !== undefined) return failed("EXISTS");
      if (host.storageGone || openGate(host, step.vm, nowUs)?.storage !== true) return failed("STORAGE_GONE");
      disks.set(step.vm, (disks.get(step.vm) ?? 0) + 1);
      host.copies.set(step.vm, { state: "running", execution: disks.get(step.vm) ?? 0 });
      return { kind: "done" };
    case "pause-instance":
      if (instance?.state !== "running") return failed("NOT_RUNNING");
      instance.state = "paused";

      return { kind: "done" };
    case "resume-instance":
      if (instance?.state === "running") return { kind: "done" };
      if (instance === undefined || (instance.state !== "paused" && instance.state !== "incoming-complete"))
        return failed("NOT_PAUSED");
      instance.state = "running";
      return { kind: "done" };
    case "destroy-instance":
      host.copies.delete(step.vm);
      return { kind: "done" };
    case "shutdown-instance":
      host.copies.delete(step.vm);
      return { kind: "done" };
    case "receive-instance":
      // The target's instance appears only when the source begins to send.
      return instance === undefined ? { kind: "done" } : failed("EXISTS");
    case "cancel-migration": {
      const migration = host.migrating.get(step.vm);
      if (migration !== undefined) migration.cancelled = true;
      return { kind: "done" };
    }
    case "join-storage":
      return { kind: "joined", blocked: [], failures: [] };
    case "fence-storage":
    case "announce-instance":
    case "set-clock":
    case "reboot-in-place":
      return { kind: "done" };
    case "check-backup":
      return { kind: "backup-seen", sign: null };
    case "probe-guest":
      return { kind: "probed", failure: null };
    case "migrate-instance":
      return failed("NOT_HERE");
    case "adopt-watchdog": {
      const running = host.watchdog;
      if (running === null) return { kind: "done" };
      if (host.isWatchdogDead) return failed("WATCHDOG_UNUSABLE");
      running.heldBy = host.incarnation;
      feed(host, nowUs);
      return { kind: "armed", timeoutUs: running.timeoutUs, isOnTime: host.expiries === 1 };
    }
    case "arm-watchdog": {
      if (host.isWatchdogDead) return failed("WATCHDOG_MISSING");
      // A running watchdog is adopted as it is, because setting its timeout would stop it.
      const running = host.watchdog;
      const timeoutUs = running?.timeoutUs ?? step.timeoutUs;
      if (timeoutUs > step.timeoutUs) return failed("WATCHDOG_MISSING");
      host.watchdog = { timeoutUs, untilUs: running?.untilUs ?? nowUs, heldBy: host.incarnation };
      return feed(host, nowUs)
        ? { kind: "armed", timeoutUs, isOnTime: host.expiries === 1 }
        : failed("WATCHDOG_MISSING");
    }
    case "feed-watchdog":
      if (host.isWatchdogDead) return failed("WATCHDOG_UNUSABLE");
      return feed(host, nowUs) ? { kind: "done" } : failed("WATCHDOG_MISSING");
    case "disarm-watchdog":
      host.watchdog = null;
      return { kind: "done" };
  }
}

/** Returns how long a step takes. */
export function delayOf(
  host: Host,
  { kind }: VmStep,
  { nowUs, random, lateFeeder }: { nowUs: number; random: () => number; lateFeeder: NodeId | null },
): number {
  if (kind === "inspect-copies") return 20_000;
  // A feed may be decided under the lease and then stall until the watchdog has almost expired.
  const leftUs = (host.watchdog?.untilUs ?? nowUs) - nowUs;
  if (kind === "feed-watchdog" && lateFeeder === host.node) return leftUs - random() * 50_000;
  if (kind === "feed-watchdog" && random() < 0.05) return random() * leftUs;
  return 500 + random() * (random() < 0.1 ? 300_000 : 20_000);
}

export function feed({ watchdog, grainUs, expiries }: Host, nowUs: number): boolean {
  if (watchdog !== null) watchdog.untilUs = nowUs + (watchdog.timeoutUs + grainUs) * expiries;
  return watchdog !== null;
}

export function failed(code: string): VmOutcome {
  return { kind: "failed", error: { code: receivedCode(code), message: code, hint: "" } };
}

export function hostConfig(node: NodeId, watchdogUs: number | null) {
  return {
    node,
    tokenUs: TOKEN_US,
    memoryMib: 1000,
    vcpus: 4,
    shutdownGraceUs: 1_000_000,
    storageSettleUs: SETTLE_US,
    watchdogUs,
    storageTimeoutUs: 2_500_000,
  };
}

export function relocatorConfig(node: NodeId, bootedAtUs: number) {
  return {
    node,
    nodes: NODES,
    tokenUs: TOKEN_US,
    storageSettleUs: SETTLE_US,
    relocateAfterUs: 0,
    storagePatienceUs: 2_500_000,
    bootGraceUs: 5_000_000,
    bootedAtUs,
    devices: [],
    devicesKey: "",
    policy: OPEN_POLICY,
  };
}
