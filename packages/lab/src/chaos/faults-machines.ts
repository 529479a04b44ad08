/** Faults of virtual machines and of their storage: `npm run chaos -- --vms`. */
import { guestOfProcess, nameProcess, waitUntil } from "../processes.ts";
import { type Draft, onAll, onMaster, onSlave } from "./draft.ts";
import type { Fault } from "./fault.ts";
import { GUESTS_GO_ON, GUESTS_KEEP_MEMORY, NOT_A_GAP } from "./faults-host.ts";
import type { Injection } from "./injection.ts";

/** The guest on the struck host and its QEMU; what is asked afterwards is about that guest. */
function guestHere(injection: Injection): { name: string; pid: number } {
  for (const { pid, command } of injection.processes()) {
    const name = guestOfProcess({ command });
    if (name === null) continue;
    injection.about = name;
    injection.details.push(name);
    return { name, pid };
  }
  throw injection.bench.stuck(`node-${injection.node} runs no guest`);
}

type Strike = (injection: Injection, guest: { name: string; pid: number }) => unknown;

/** A fault of the struck host's guest, which the cluster address must not feel. */
function onGuest(title: string, kind: RegExp, strike: Strike): Draft {
  const inject = async (injection: Injection) => {
    const guest = guestHere(injection);
    injection.began();
    await strike(injection, guest);
  };
  return { title, reach: [NOT_A_GAP], expectedCause: { asked: "struck", kind }, inject };
}

const killed = onGuest("kill -9 of a VM's QEMU", /^VM_ENDED: .*was killed/, (_, { pid }) =>
  process.kill(pid, "SIGKILL"),
);

const destroyed = onGuest("virsh destroy", /^VM_ENDED: .*virsh destroy/, (injection, { name }) =>
  injection.shell(`virsh destroy ${name}`),
);

const suspended = onGuest(
  "virsh suspend for 6 s",
  /^VM_PAUSED: .*paused without Quorate/,
  (injection, { name }) => injection.shellFor(6000, `virsh suspend ${name}`, `virsh resume ${name}`),
);

const STORAGE_MS = 12_000;

function storageAway(title: string, isForAll: boolean, forMs = STORAGE_MS): Draft {
  const draft = onGuest(title, /^STORAGE_GONE: /, async (injection) => {
    await injection.lab.cutStorage(isForAll ? null : injection.node);
    await injection.healAfter(forMs);
  });
  return { ...draft, hosts: "two-rings", samplesPerLab: 3 };
}

/** Longer than `storage_patience`, and than it takes to notice. */
const STRANDED_MS = 45_000;

const stranded: Draft = {
  ...storageAway(`a host does not reach the VMs' storage for ${STRANDED_MS / 1000} s`, false, STRANDED_MS),
  expectedCause: { asked: "other", kind: /^(VM_STRANDED|VM_PLACED|STORAGE_GONE): / },
};

const PORT_DEAD_MS = 75_000;

/** The network is missed first, so a live move begins, which cannot end. The VM must not wait for the port. */
const portDead: Draft = {
  title: "the port of address, VMs and storage is silent until 12 s after the VM has left",
  hosts: "two-rings",
  samplesPerLab: 3,
  reach: [{ value: "guest_stayed", limit: 0 }],
  expectedCause: { asked: "other", kind: /^(VM_STRANDED|STORAGE_GONE): / },
  inject: async (injection) => {
    const { lab, node } = injection;
    const { pid } = guestHere(injection);
    injection.began();
    await lab.partition([node], 0);
    const hasLeft = await waitUntil(() => nameProcess(pid) === null, PORT_DEAD_MS, 500);
    injection.values["guest_stayed"] = hasLeft ? 0 : 1;
    await injection.healAfter(STORAGE_MS);
  },
};

const NETWORK_MS = 25_000;

/** Nobody reaches the host's VMs, and their disks answer: they leave with their memory. */
const networkGone: Draft = {
  title: `the VMs' network is gone on one host for ${NETWORK_MS / 1000} s, their storage is there`,
  hosts: "two-rings",
  group: "vm-network",
  samplesPerLab: 3,
  reach: [GUESTS_KEEP_MEMORY],
  expectedCause: { asked: "struck", kind: /^not-reached: / },
  inject: async (injection) => {
    guestHere(injection);
    // The same takes the role away.
    injection.about = null;
    injection.began();
    await injection.lab.leaveOnlyStorage(injection.node);
    await injection.healAfter(NETWORK_MS);
  },
};

/** The same where the role is not, and asked of the VM. */
const vlanMissing: Draft = {
  ...networkGone,
  title: `a slave's switch port carries the storage's VLAN and not the VMs' for ${NETWORK_MS / 1000} s`,
  reach: [NOT_A_GAP, GUESTS_KEEP_MEMORY],
  expectedCause: { asked: "other", kind: /^VM_MOVING: .*cannot be reached/ },
  inject: async (injection) => {
    const { name } = guestHere(injection);
    await networkGone.inject(injection);
    injection.about = name;
  },
};

const AWAY_MS = 8000;
const CONVERGED_MS = 60_000;

const unprotectedStop: Draft = {
  title: `all VMs are left unprotected, and Quorate is stopped on all hosts for ${AWAY_MS / 1000} s`,
  hosts: "two-rings",
  samplesPerLab: 2,
  reach: [GUESTS_GO_ON, GUESTS_KEEP_MEMORY],
  expectedCause: null,
  inject: async (injection) => {
    const { bench, lab } = injection;
    const quorate = lab.record().quorate.join(" ");
    await injection.shell(`${quorate} vm unprotect --all`);
    await injection.stopNodes(bench.ids, AWAY_MS);
    if ((await bench.converged(CONVERGED_MS)) === null) throw bench.stuck("the cluster does not come back");
    await injection.shell(`${quorate} vm protect --all`);
  },
};

export const VMS_FAULTS: readonly Fault[] = [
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
