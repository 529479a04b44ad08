/** The requests with which failover-actuators exchange offers, firmware state and definitions, set up migrations and test storage. */
import { z } from "zod";
import {
  AbsolutePathSchema,
  NfsMarksSchema,
  SourceFilesSchema,
  TargetPlaceSchema,
} from "../../vm/disk-move.ts";
import { MigrationRelaySchema } from "../../vm/migration.ts";
import { NodeIdSchema } from "../../cluster-config.ts";
import { DEFINITION_LIMIT_BYTES, PlacementNameSchema, VmIdSchema } from "../../vm/record.ts";
import {
  FirmwareIndexSchema,
  FirmwareStateSchema,
  FirmwareVersionSchema,
  VmUuidSchema,
} from "../../vm/firmware.ts";
import {
  FenceTestResultSchema,
  FenceTestStepSchema,
  SanPlaceSchema,
  SanSurveySchema,
} from "../../vm/fence-test.ts";
import { HostOfferSchema } from "../../vm/offers.ts";
import { answer, verb } from "./verb.ts";

export const VM_PEER_REQUESTS = {
  /** Returns this host's offer, after also checking the requirements of the definition `xml`. */
  "machine-offer": verb(() => ({
    request: z.object({ xml: z.string().max(DEFINITION_LIMIT_BYTES).optional() }),
    answer: answer({ offer: HostOfferSchema }),
  })),
  /**
   * Returns this host's UEFI variables and TPM state of a VM, if they are newer than `after`. The answer is secret.
   */
  "machine-firmware": verb(() => ({
    request: z.object({ uuid: VmUuidSchema, after: FirmwareVersionSchema.nullable() }),
    answer: answer({ state: FirmwareStateSchema.nullable() }),
  })),
  "machine-firmware-index": verb(() => ({
    request: z.object({}),
    answer: answer({ index: FirmwareIndexSchema }),
  })),
  /** Notifies this node that the firmware index of `node` has a new revision. */
  "machine-firmware-changed": verb(() => ({
    request: z.object({ node: NodeIdSchema, revision: z.string() }),
    answer: answer({}),
  })),
  "machine-definition": verb(() => ({
    request: z.object({ digest: z.string() }),
    answer: answer({ xml: z.string() }),
  })),
  /** Asks the target of a live migration to connect its libvirt to the source, through the tunnel `id`. */
  "machine-receive": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      id: z.string(),
      from: NodeIdSchema,
      relay: MigrationRelaySchema.optional(),
      /** The relay takes no memory while STP holds back a tap of the VM with this number. */
      vmNumber: z.int().nonnegative().optional(),
      /** Asks for a second relay, with a connection for each disk that moves to this placement. */
      disks: z.object({ placement: PlacementNameSchema, connections: z.int().min(1) }).optional(),
    }),
    /** The answer has `relayPort` if a relay was requested, and `port` otherwise. */
    answer: answer({
      relayPort: z.int().optional(),
      port: z.int().optional(),
      disksPort: z.int().optional(),
    }),
  })),
  /** Describes the local files of a VM of this host, for a move with disks. It changes nothing. */
  "machine-source-files": verb(() => ({
    request: z.object({ vm: VmIdSchema }),
    answer: answer({ files: SourceFilesSchema, definition: z.string() }),
  })),
  /** Describes these paths on the target of such a move. It changes nothing. */
  "machine-target-places": verb(() => ({
    request: z.object({
      paths: z.array(z.object({ path: AbsolutePathSchema, mediumBytes: z.int().min(0).optional() })),
    }),
    answer: answer({ places: z.array(TargetPlaceSchema) }),
  })),
  /** Finds the NFS exports that this host can fence behind the definition's paths, and says why it cannot fence others. */
  "machine-target-exports": verb(() => ({
    request: z.object({ xml: z.string().max(DEFINITION_LIMIT_BYTES) }),
    answer: answer({ marks: NfsMarksSchema, warnings: z.array(z.string()) }),
  })),
  /** Asks the target of such a move for a relay that leads to an NBD server for one of the files that it has created. */
  "machine-receive-file": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      placement: PlacementNameSchema,
      path: AbsolutePathSchema,
      relay: MigrationRelaySchema,
    }),
    answer: answer({ port: z.int() }),
  })),
  /** Says that this file is complete and flushed. */
  "machine-file-sent": verb(() => ({
    request: z.object({ vm: VmIdSchema, placement: PlacementNameSchema, path: AbsolutePathSchema }),
    answer: answer({}),
  })),
  /** Locates a device, a logical volume or a volume group of this host on a SAN. */
  "storage-find": verb(() => ({
    request: z.object({ name: z.string().max(4096), mustBeActive: z.boolean() }),
    answer: answer({ place: SanPlaceSchema }),
  })),
  "storage-survey": verb(() => ({
    request: z.object({ luns: z.array(z.string()), scratch: SanPlaceSchema }),
    answer: answer({ survey: SanSurveySchema }),
  })),
  "storage-test-step": verb(() => ({
    request: z.object({ scratch: SanPlaceSchema, step: FenceTestStepSchema }),
    answer: answer({ result: FenceTestResultSchema }),
  })),
} as const;
