/** The failover-actuator's requests that report on VMs or predict their placement. They change nothing. */
import { z } from "zod";
import { TermSchema } from "../voter-state.ts";
import { NodeIdSchema } from "../../cluster-config.ts";
import { LeavingVmSchema } from "../../maintenance.ts";
import { ReasonSchema } from "../reason.ts";
import { DEFINITION_LIMIT_BYTES, PlacementNameSchema, VmIdSchema, VmRecordSchema } from "../../vm/record.ts";
import { VmReportSchema } from "../vm.ts";
import { FailbackWaitSchema, MovePlanSchema, REBALANCE_MOVES_MAXIMUM } from "../../vm/balancing.ts";
import { VmDevicesSchema } from "../../vm/devices.ts";
import { DiskConflictSchema } from "../../vm/disks.ts";
import { FeatureInUseSchema } from "../../vm/features.ts";
import { VmFilterSchema } from "../../vm/filter.ts";
import { FirmwareContentsSchema } from "../../vm/firmware.ts";
import { OfferSummarySchema } from "../../vm/offers.ts";
import { FencingNoteSchema } from "../../vm/portals.ts";
import { ReplicatedVmSchema } from "../../vm/replication.ts";
import { VmRulesSchema } from "../../vm/rules.ts";
import { StorageCatalogSchema, StorageProbesSchema } from "../../vm/storages.ts";
import { DiscoveredDomainSchema } from "../../vm/discovered-domain.ts";
import { answer, verb } from "./verb.ts";

/** What a VM would lose if another host started it, such as a CD or a USB device. Only affected VMs are listed. */
const RelocationNotesSchema = z.array(z.object({ vm: VmIdSchema, notes: z.array(z.string()) })).optional();

const vmsShape = () => ({
  /**
   * Set if the request has a filter. `problems` is then empty, and `watchdog`,
   * `featuresInUse`, `startGuardGap` and the reports' `processor` are missing. `namesLikeHosts` are the names of all VMs
   * that `readsAsHost`.
   */
  filtered: z.object({ namesLikeHosts: z.array(z.string()) }).optional(),
  /** What the hosts lack to start each VM. */
  offers: OfferSummarySchema.optional(),
  /**
   * Entries of the cluster's records that no host's report reflects. It is missing until this node has read the
   * records.
   */
  recorded: z.array(z.object({ node: NodeIdSchema, record: VmRecordSchema, isDone: z.boolean() })).optional(),
  /** This node's own report. It is null until the node has inspected its hypervisor. */
  report: VmReportSchema.nullable(),
  /** The newest report of each node, this one's included. */
  reports: z.array(VmReportSchema),
  /** Hosts whose report is too old to show what runs there. */
  silent: z.array(NodeIdSchema).optional(),
  /** Set on the master: VMs that are certainly down, because their host is fenced. */
  down: z.array(VmIdSchema).optional(),
  /** Set on the master: VMs that only their current host could start, grouped by the obstacle. */
  noOtherHost: z
    .array(
      z.object({
        why: z.string(),
        /** Every host that is meant to take them lacks only room. 1.1.0 does not send this. */
        lacksRoom: z.boolean().optional(),
        remedy: z.string().optional(),
        vms: z.array(VmIdSchema),
      }),
    )
    .optional(),
  /** Set on the master: the VMs of which another VM has a disk open. */
  diskConflicts: z.array(DiskConflictSchema).optional(),
  /** VMs that were forgotten and may still run, because their host has not confirmed the command. */
  forgotten: z.array(z.object({ vm: VmIdSchema, node: NodeIdSchema })).optional(),
  /** Set on the master, once it has established them: the owner and placement of each VM. */
  table: z.array(
    z.object({
      vm: VmIdSchema,
      owner: NodeIdSchema.nullable(),
      placement: PlacementNameSchema,
      /** The target of the VM's live migration or relocation, if one is in progress. */
      movingTo: NodeIdSchema.nullable(),
      /** Its host has the order to shut it down, and it will be started again. */
      isRestarting: z.boolean().optional(),
      /**
       * Why the VM's last live migration failed. It is cleared when another move is requested or the VM runs elsewhere.
       */
      moveFailure: z
        .object({ to: NodeIdSchema, why: z.string(), hint: z.string().optional(), agoMs: z.int().min(0) })
        .optional(),
      /** How often the VM has ended without running for a minute in between. */
      ends: z.int().min(0).optional(),
      /** How often it was restarted after a failure within the last hour, if that is limited. */
      restarts: z.int().min(1).optional(),
      /** Why its failed guest is not restarted, although its rules ask for that. */
      restartHold: ReasonSchema.optional(),
      failback: FailbackWaitSchema.optional(),
    }),
  ),
  /** Set on the master: why each VM that should run does not. */
  blocked: z.array(z.object({ vm: VmIdSchema, reason: ReasonSchema })),
  /** Set on the master: why the last requested move of a VM was refused. */
  refusedMoves: z
    .array(
      z.object({ vm: VmIdSchema, to: NodeIdSchema, why: z.string(), isCancelled: z.boolean().optional() }),
    )
    .optional(),
  /** The hosts that have a power device in this node's configuration. */
  powerDevices: z.array(NodeIdSchema).optional(),
  /** The affinity and anti-affinity groups in this node's configuration. */
  groups: z
    .object({
      together: z.array(z.array(z.string())),
      apart: z.array(z.array(z.string())),
      softTogether: z.array(z.array(z.string())).optional(),
      softApart: z.array(z.array(z.string())).optional(),
    })
    .optional(),
  /** This node's configuration has `libvirt_tools: follow`. */
  followsTools: z.boolean().optional(),
  /** `machines.shutdown_grace`, if it is set. */
  shutdownGraceMs: z.int().min(0).optional(),
  /** The rules of single VMs in this node's configuration. */
  rules: z.array(VmRulesSchema).optional(),
  /** This host's watchdog, if one is configured or armed. */
  watchdog: z
    .object({ timeoutMs: z.int().min(1), state: z.enum(["idle", "armed", "starving", "missing"]) })
    .nullable()
    .optional(),
  /** Set on the master: the hosts that count as powered off, and since when. `witness` is the source of the proof. */
  offProofs: z
    .array(
      z.object({
        node: NodeIdSchema,
        witness: z.enum(["operator", "device"]),
        agoMs: z.int().min(0),
        /** An earlier master got the proof, so `agoMs` is not its age. */
        isInherited: z.boolean().optional(),
      }),
    )
    .optional(),
  /** Set on the master: the hosts that are being switched off by their power device, and the failures so far. */
  offAttempts: z
    .array(z.object({ node: NodeIdSchema, failures: z.int().min(0), why: z.string().nullable() }))
    .optional(),
  /** Why a lease alone does not fence a VM. Such a VM is not relocated merely because its host is silent. */
  obstacles: z.array(
    z.object({
      vm: VmIdSchema,
      obstacles: z.array(z.string()),
      /** Whether it has local disks that can be replicated. 1.1.0 does not send this. */
      replicable: z.boolean().optional(),
    }),
  ),
  elsewhere: RelocationNotesSchema,
  problems: z.array(ReasonSchema),
  /** Storage that a VM anywhere in the cluster uses, or may use, although the configuration does not name it. */
  fencingNotes: z.array(FencingNoteSchema).optional(),
  featuresInUse: z.array(FeatureInUseSchema).optional(),
  /** Why this host's start guard is not in force, or null if it is. It is missing if there is nothing to guard. */
  startGuardGap: z.object({ why: z.string(), remedy: z.string() }).nullable().optional(),
  /** Why libvirt does not use the wrapper for qemu-img here, although a VM needs it. */
  wrapperGap: z.object({ why: z.string(), remedy: z.string() }).optional(),
  /** Present if libvirt's daemon cannot connect to this node's sockets. */
  socketGap: z.object({ why: z.string(), remedy: z.string() }).optional(),
  /** The VMs of all hosts that have replicated disks. */
  replicated: z.array(ReplicatedVmSchema).optional(),
});

export const VM_QUERIES = {
  /** Returns what this node knows about VMs. It fails with MACHINES_OFF if there is no `machines` section. */
  machines: verb(() => ({
    request: z.object({ filter: VmFilterSchema.optional() }),
    answer: answer(vmsShape()),
  })),
  /** Lists the domains in this host's libvirt that Quorate does not manage. */
  "machine-discover": verb(() => ({
    request: z.object({}),
    answer: answer({
      domains: z.array(DiscoveredDomainSchema),
      processor: z.string().optional(),
      /** What the host lacks because other domains have a managed VM's name or UUID. */
      clashes: z.array(z.object({ what: z.string(), remedy: z.string() })).optional(),
    }),
  })),
  /** Reports which hosts could start a VM that was defined with this XML on this node. It changes nothing. */
  "machine-needs": verb(() => ({
    request: z.object({ xml: z.string().max(DEFINITION_LIMIT_BYTES) }),
    answer: answer({ offers: OfferSummarySchema }),
  })),
  /** Reports which storages this host reaches and, on request, which VMs of the cluster use each. */
  "machine-storages": verb(() => ({
    request: z.object({ withCatalog: z.boolean() }),
    answer: answer({ probes: StorageProbesSchema, catalog: StorageCatalogSchema.optional() }),
  })),
  /** Returns the disks and NICs of a VM on any host. */
  "machine-devices": verb(() => ({
    request: z.object({ vm: VmIdSchema }),
    answer: answer({ devices: VmDevicesSchema }),
  })),
  /** Returns the newest record of a VM on any host, and the text of its definition. */
  "machine-export": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      /**
       * `newest` asks all members for the newest state. `stored` uses this host's replica, and needs no other host.
       */
      withFirmware: z.enum(["newest", "stored"]).optional(),
    }),
    answer: answer({
      node: NodeIdSchema,
      record: VmRecordSchema,
      xml: z.string(),
      /** The VM's UEFI variables and TPM state, if they were requested and it has any. */
      firmware: FirmwareContentsSchema.optional(),
      /** The VM's UUID and each disk that it writes to. Two parts that share a key are the same. */
      parts: z.array(z.object({ name: z.string(), keys: z.array(z.string()) })).optional(),
      /** What `DefinitionCopy.of` is for this text. */
      copyId: z.string().optional(),
    }),
  })),
  /** Asks the master why it would refuse to move this VM with its disks. `why` is a clause, or null if it would not. */
  "machine-plan-disk-move": verb(() => ({
    request: z.object({ vm: VmIdSchema, to: NodeIdSchema }),
    answer: answer({ why: z.string().nullable() }),
  })),
  /** Asks the master how each VM of this host would leave it. `replicated` names such VMs of all hosts. */
  "machine-plan-drain": verb(() => ({
    request: z.object({
      node: NodeIdSchema,
      /** A host whose drain will have ended by then. */
      undrained: NodeIdSchema.optional(),
    }),
    answer: answer({ term: TermSchema, leaving: z.array(LeavingVmSchema), replicated: z.array(VmIdSchema) }),
  })),
  /**
   * Asks the master what would happen if these nodes failed. It runs the real placement code on the current state.
   */
  "machine-plan": verb(() => ({
    request: z.object({ down: z.array(NodeIdSchema) }),
    answer: answer({
      term: TermSchema,
      placed: z.array(
        z.object({
          vm: VmIdSchema,
          from: NodeIdSchema.nullable(),
          to: NodeIdSchema,
          /** How long the VM waits for its host to return. Missing means 0. */
          relocateAfterMs: z.int().optional(),
          /** The VMs that would have to become ready before it starts. */
          after: z.array(VmIdSchema).optional(),
        }),
      ),
      left: z.array(z.object({ vm: VmIdSchema, reason: ReasonSchema })),
      elsewhere: RelocationNotesSchema,
      /** Storages that one of the remaining hosts cannot reach. */
      unreachable: z.array(z.object({ node: NodeIdSchema, storage: z.string() })),
      /** The protocol's upper bound on the time from the failure to the start order. */
      orderedWithinMs: z.int(),
    }),
  })),
  /**
   * Asks the master what would happen if `node` were cut off on `device` while the other hosts still reach each other
   * there.
   */
  "machine-plan-network": verb(() => ({
    request: z.object({ node: NodeIdSchema, device: z.string() }),
    answer: answer({
      term: TermSchema,
      moved: z.array(z.object({ vm: VmIdSchema, to: NodeIdSchema })),
      left: z.array(z.object({ vm: VmIdSchema, reason: ReasonSchema })),
    }),
  })),
  /**
   * Asks the master for at most `limit` live migrations that rebalance the cluster, or for those that bring back the VMs
   * which left `node` in a drain. `waits` says why there is no plan at present. It changes nothing.
   */
  "machine-plan-moves": verb(() => ({
    request: z.object({
      goal: z.discriminatedUnion("cause", [
        z.object({ cause: z.literal("rebalance"), limit: z.int().min(1).max(REBALANCE_MOVES_MAXIMUM) }),
        z.object({
          cause: z.literal("undrain"),
          node: NodeIdSchema,
          /** VMs with local disks return too. A master with 1.1.0 ignores this, and lists them as staying. */
          withDisks: z.boolean().optional(),
        }),
      ]),
    }),
    answer: answer({
      plan: z.union([MovePlanSchema, z.object({ waits: z.string(), hint: z.string() })]),
    }),
  })),
  /** Asks the master to which host it would live-migrate an unmanaged VM. It changes nothing. */
  "machine-plan-arrival": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      from: NodeIdSchema,
      memoryMib: z.int().min(0),
      vcpus: z.int().min(0),
      storages: z.array(z.string()),
      /** The candidate hosts, each with the memory and CPUs that unmanaged VMs use there. */
      hosts: z.array(z.object({ node: NodeIdSchema, memoryMib: z.int().min(0), vcpus: z.int().min(0) })),
    }),
    answer: answer({
      to: NodeIdSchema.nullable(),
      why: z.string().nullable(),
      /** Hosts that have not reported yet. If there are any, the caller should retry shortly. */
      silent: z.array(NodeIdSchema).optional(),
    }),
  })),
} as const;
