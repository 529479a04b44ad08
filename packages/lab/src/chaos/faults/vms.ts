/** Faults of VMs and their storage, run by `npm run chaos -- --vms`. */
import { guestOfProcess, identifyProcess, waitUntil } from "../../processes.ts";
import { type FaultDraft, onAll, onMaster, onSlave } from "../fault-builders.ts";
import type { Fault } from "../fault.ts";
import { GUESTS_KEEP_RUNNING, GUESTS_KEEP_MEMORY, NO_OUTAGE } from "./host.ts";
import type { Injection } from "../injection.ts";

/** Returns the guest on the victim host and its QEMU's pid, and makes that guest the subject of `quorate why`. */
function guestHere(injection: Injection): { name: string; pid: number } {
  for (const { pid, command } of injection.processes()) {
    const name = guestOfProcess({ command });
    if (name === null) continue;
    injection.about = name;
    injection.details.push(name);
    return { name, pid };
  }
  throw injection.bench.error(`node-${injection.node} runs no guest`);
}

type InjectGuestFault = (injection: Injection, guest: { name: string; pid: number }) => unknown;

/** A fault of the victim host's guest, which must not affect the cluster address. */
function onGuest(title: string, kind: RegExp, injectFault: InjectGuestFault): FaultDraft {
  const inject = async (injection: Injection) => {
    const guest = guestHere(injection);
    injection.began();
    await injectFault(injection, guest);
  };
  return { title, targets: [NO_OUTAGE], expectedCause: { asked: "struck", kind }, inject };
}

const killed = onGuest("kill -9 of a VM's QEMU", /^VM_ENDED: .*was killed/, (_, { pid }) =>
  process.kill(pid, "SIGKILL"),
);

const destroyed = onGuest("virsh destroy", /^VM_ENDED: .*virsh destroy/, (injection, { name }) =>
  injection.shell(`virsh destroy ${name}`),
);

const suspended = onGuest("virsh suspend for 6 s", /^VM_PAUSED: /, (injection, { name }) =>
  injection.shellFor(6000, `virsh suspend ${name}`, `virsh resume ${name}`),
);

const STORAGE_MS = 12_000;

function storageAway(title: string, isForAll: boolean, forMs = STORAGE_MS): FaultDraft {
  const draft = onGuest(title, /^STORAGE_GONE: /, async (injection) => {
    await injection.lab.cutStorage(isForAll ? null : injection.node);
    await injection.healAfter(forMs);
  });
  return { ...draft, hosts: "two-rings", samplesPerLab: 3 };
}

/** Longer than `storage_patience` plus the detection time. */
const STRANDED_MS = 45_000;

const stranded: FaultDraft = {
  ...storageAway(`a host does not reach the VMs' storage for ${STRANDED_MS / 1000} s`, false, STRANDED_MS),
  expectedCause: { asked: "other", kind: /^(VM_STRANDED|VM_PLACED|STORAGE_GONE): / },
};

const PORT_DEAD_MS = 75_000;

/**
 * The network failure is detected first, so a live migration begins that cannot finish. The VM must leave without
 * waiting for the port to recover.
 */
const portDead: FaultDraft = {
  title: "the port of address, VMs and storage is silent until 12 s after the VM has left",
  hosts: "two-rings",
  samplesPerLab: 3,
  targets: [{ value: "guest_stayed", limit: 0 }],
  expectedCause: { asked: "other", kind: /^(VM_STRANDED|STORAGE_GONE): / },
  inject: async (injection) => {
    const { lab, node } = injection;
    const { pid } = guestHere(injection);
    injection.began();
    await lab.partition([node], 0);
    const hasLeft = await waitUntil(() => identifyProcess(pid) === null, PORT_DEAD_MS, 500);
    injection.values["guest_stayed"] = hasLeft ? 0 : 1;
    await injection.healAfter(STORAGE_MS);
  },
};

const NETWORK_MS = 25_000;

/** The host's VMs are unreachable but their disks work, so they are live-migrated. */
const networkGone: FaultDraft = {
  title: `the VMs' network is gone on one host for ${NETWORK_MS / 1000} s, their storage is there`,
  hosts: "two-rings",
  group: "vm-network",
  samplesPerLab: 3,
  targets: [GUESTS_KEEP_MEMORY],
  expectedCause: { asked: "struck", kind: /^not-reached: / },
  inject: async (injection) => {
    guestHere(injection);
    // The same fault also causes a handover, so `quorate why` is asked about the time instead of the VM.
    injection.about = null;
    injection.began();
    await injection.lab.leaveOnlyStorage(injection.node);
    await injection.healAfter(NETWORK_MS);
  },
};

/** The same fault on a slave. Here `quorate why` is asked about the VM. */
const vlanMissing: FaultDraft = {
  ...networkGone,
  title: `a slave's switch port carries the storage's VLAN and not the VMs' for ${NETWORK_MS / 1000} s`,
  targets: [NO_OUTAGE, GUESTS_KEEP_MEMORY],
  expectedCause: { asked: "other", kind: /^VM_MOVING: .*cannot be reached/ },
  inject: async (injection) => {
    const { name } = guestHere(injection);
    await networkGone.inject(injection);
    injection.about = name;
  },
};

const AWAY_MS = 8000;
const CONVERGED_MS = 60_000;

const unprotectedStop: FaultDraft = {
  title: `all VMs are left unprotected, and Quorate is stopped on all hosts for ${AWAY_MS / 1000} s`,
  hosts: "two-rings",
  samplesPerLab: 2,
  targets: [GUESTS_KEEP_RUNNING, GUESTS_KEEP_MEMORY],
  expectedCause: null,
  inject: async (injection) => {
    const { bench, lab } = injection;
    const quorate = lab.record().quorate.join(" ");
    await injection.shell(`${quorate} vm unprotect --all`);
    await injection.stopNodes(bench.ids, AWAY_MS);
    if ((await bench.converged(CONVERGED_MS)) === null) throw bench.error("the cluster does not come back");
    await injection.shell(`${quorate} vm protect --all`);
  },
};

export const VM_FAULTS: readonly Fault[] = [
  onMaster("vm-killed", killed, "nothing"),
  onMaster("vm-destroyed", destroyed, "nothing"),
  onMaster("vm-suspended", suspended, "nothing"),
  onMaster("storage-away", storageAway("a host does not reach the VMs' storage for 12 s", false), "nothing"),
  onMaster("port-dead", portDead),
  onMaster("storage-gone", stranded, "nothing"),
  onMaster("vm-network-gone", networkGone),
  onSlave("vlan-missing", vlanMissing, "nothing"),
  onAll("storage-away-everywhere", storageAway("no host reaches the VMs' storage for 12 s", true), "nothing"),
  onAll("unprotected-stop", unprotectedStop, "anything"),
].map((fault) => ({ ...fault, needsGuests: true }));
