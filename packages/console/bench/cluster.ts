/** A synthetic cluster of any size, in the format of the console's API. */
import type { VmLine, VmList, NodeLine, Status } from "@quorate/queries";
import type { JournalRow } from "@quorate/journal-file";

export interface Size {
  hosts: number;
  vms: number;
}

const BOOT = "0123456789abcdef";

export class MadeUpCluster {
  readonly status: Status;
  readonly #vms: VmLine[];
  readonly #size: Size;
  #seq = 0;

  constructor(size: Size) {
    this.#size = size;
    this.#vms = Array.from({ length: size.vms }, (_, index) => vmOf(index, size.hosts));
    this.status = statusOf(size);
  }

  get machines(): VmList {
    const hosts = this.status.nodes.map(({ id }) => ({ node: id, memoryMib: 262_144, vcpus: 64 }));
    return { machines: this.#vms, hosts, masterKnown: true };
  }

  /** Resizes some VMs, and returns the change as the stream would send it. */
  change(count: number, memoryMib: number): VmList & { gone: string[] } {
    const changed = Array.from({ length: count }, (_, index) => {
      const at = (index * 97 + this.#seq * 31) % this.#size.vms;
      const line = { ...(this.#vms[at] ?? vmOf(at, this.#size.hosts)), memoryMib };
      this.#vms[at] = line;
      return line;
    });
    return { ...this.machines, machines: changed, gone: [] };
  }

  /** Generates decisions, most of them routine. */
  decide(count: number, wallMs: number): JournalRow[] {
    return Array.from({ length: count }, () => {
      this.#seq += 1;
      const node = (this.#seq % this.#size.hosts) + 1;
      const vm = `vm-${this.#seq % this.#size.vms}`;
      return {
        run: `${BOOT}/failover-actuator/7-${node}`,
        seq: this.#seq,
        id: this.#seq,
        service: "failover-actuator",
        node,
        bootId: BOOT,
        wallMs,
        monoUs: wallMs * 1000,
        code: "VM_STARTED",
        message: `${vm} is being started here.`,
        facts: { vm },
        event: null,
        old: null,
        new: null,
        eventId: null,
        causeId: null,
        term: 1,
        view: "1.1",
        config: 1,
        weight: this.#seq % 10 === 0 ? "important" : "notable",
      };
    });
  }
}

export function vmOf(index: number, hosts: number): VmLine {
  const node = (index % hosts) + 1;
  return {
    vm: `vm-${index}`,
    node,
    keeper: node,
    state: "running",
    wanted: "running",
    prio: 100,
    memoryMib: 4096,
    vcpus: 2,
    storage: "shared",
    snapshot: null,
    obstacles: [],
    elsewhere: [],
    noOtherHost: null,
    hasDevice: false,
    watchdogS: null,
    unprotected: false,
    movingTo: null,
    troubles: [],
    blocked: null,
  };
}

function statusOf({ hosts, vms }: Size): Status {
  const ids = Array.from({ length: hosts }, (_, index) => index + 1);
  const addressOf = (id: number) => `10.0.${Math.floor(id / 250)}.${id % 250}`;
  const quorum = Math.floor(hosts / 2) + 1;
  const ref = { term: 1, version: 1, digest: "0".repeat(64) };
  const nodes = ids.map(
    (id): NodeLine => ({
      id,
      address: addressOf(id),
      name: `host-${id}`,
      state: "joined",
      letter: id === 1 ? "M" : "S",
      prio: 1000 - id,
      votes: 1,
      isLocal: id === 2,
      isMember: true,
      drainedUntil: null,
    }),
  );
  return {
    summary: `bench: node 1 (${addressOf(1)}) is master of term 1; nothing is degraded.`,
    node: { id: 2, address: addressOf(2), name: "host-2", bootId: BOOT },
    cluster: "bench",
    role: "slave",
    leader: 1,
    term: 1,
    quorate: "yes",
    votes: { total: hosts, quorum, present: hosts },
    witness: null,
    endurance: `survives the loss of any ${hosts - quorum} hosts`,
    losses: ids.map((node) => ({
      node,
      votesLeft: hosts - 1,
      quorate: true,
      nextMaster: node === 1 ? 2 : 1,
    })),
    view: { term: 1, number: 1, members: ids },
    out: false,
    amnesic: false,
    leases: { masterMs: null, nodeMs: 800, promise: null },
    fences: [],
    quarantines: [],
    configuration: {
      version: 1,
      term: 1,
      digest: ref.digest,
      committed: true,
      committedRef: ref,
      note: null,
      source: "config-distributor",
    },
    nodes,
    peers: ids
      .filter((id) => id !== 2)
      .map((id) => ({
        id,
        address: addressOf(id),
        state: "joined",
        sinceMs: 100_000,
        lastHeardMs: 80,
        config: ref,
        links: [{ ring: 0, hears: true, heard: true, lossPercent: 0 }],
        reason: null,
      })),
    refused: {},
    clusterIp: {
      addresses: [{ address: "10.0.9.9", prefixLength: 16, device: "vmbr0" }],
      state: "absent",
      gate: "shut",
    },
    networks: [],
    console: [],
    service: { state: "none", ports: [] },
    machines: {
      running: vms,
      waiting: [],
      stopped: 0,
      notRelocatable: [],
      lostStorages: [],
      masterKnown: true,
      powerDevices: [],
      power: [],
      watchdog: null,
    },
    disarmedUntil: null,
    degraded: [],
    guarantees: [],
    reason: null,
    ages: { quorum: 80, peers: 80, report: 80, configuration: 0, evaluatorFile: null },
  };
}
