/** What hosts report about live migrations. See docs/adr/0049-check-and-bound-live-migrations.md. */
import { z } from "zod";

/** The largest bandwidth limit, in MiB/s. It is more than any network carries. */
export const MIGRATION_BANDWIDTH_MAXIMUM = 1_000_000;
/** A limit in MiB/s; 0 means no limit. */
export const MigrationBandwidthSchema = z.int().min(0).max(MIGRATION_BANDWIDTH_MAXIMUM);

const count = z.int().min(0);

/** One sample of libvirt's statistics for an outgoing live migration. */
export const MigrationProgressSchema = z.object({
  elapsedMs: count,
  totalMib: count.describe("The guest's memory."),
  remainingMib: count.describe("What is left to send in this round."),
  sentMib: count.describe("What was sent in all rounds together."),
  round: count.describe("Round 1 sends all memory. Each later one sends what the guest has changed since."),
  sentMibPerS: count,
  dirtyMibPerS: count.describe("How fast the guest changes its memory; 0 until the first round has ended."),
  throttlePercent: count.describe("By how much QEMU slows the guest down so that the migration can end."),
  disks: z
    .object({
      totalMib: count.describe("Their data when the move was planned."),
      sentMib: count.describe("What was sent of them, including what the guest has written since."),
      differingMib: count.describe("What the target still lacks of their whole size, holes included."),
    })
    .optional()
    .describe("The local disks that go along. They are sent first, while `round` is 0."),
});
export type MigrationProgress = z.infer<typeof MigrationProgressSchema>;

/** libvirt's default range, which hosts that migrate VMs have open already. */
export const MIGRATION_PORTS = { first: 49_152, last: 49_215 } as const;

/** What the two relays of one encrypted live migration share (ADR 82). */
export const MigrationRelaySchema = z.object({
  /** The pre-shared key, in hexadecimal. */
  key: z.string().regex(/^[\da-f]{64}$/),
  /** The target's address. */
  address: z.string(),
  /** The address on both hosts at which QEMU and the relay meet. */
  loopback: z.ipv4().startsWith("127."),
});
export type MigrationRelay = z.infer<typeof MigrationRelaySchema>;
