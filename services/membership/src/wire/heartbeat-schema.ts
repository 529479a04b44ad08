import {
  VOTER_STATE_TEXT_MAX,
  BootIdSchema,
  compiled,
  ConfigRefSchema,
  MicrosecondsSchema,
  NodeIdSchema,
} from "@quorate/contracts";
import { type Heartbeat, INCARNATION_MAX } from "@quorate/core-membership";
import { z } from "zod";
import type { KeyNote } from "./key-table.ts";

/** Enough for 64 nodes with two keys each. */
const NOTE_TEXT_MAX = 16 * 1024;

/** The kernel's interface names have at most 15 bytes. */
const DeviceSchema = z.string().min(1).max(15);

const IncarnationSchema = z.int().min(1).max(INCARNATION_MAX);

/**
 * A datagram's content is one line of JSON, followed by the text of the voter state if there is one. This service does
 * not parse that text, and only shortens it with `narrowEchoes`. The voter state's node, boot id and stored revision
 * are not repeated: they are the heartbeat's `node`, `bootId` and `config`.
 */
const HeadSchema = z.object({
  cluster: z.string().min(1).max(64),
  node: NodeIdSchema,
  incarnation: IncarnationSchema,
  bootId: BootIdSchema,
  goodbye: z.boolean(),
  config: ConfigRefSchema.nullable(),
  hears: z
    .array(
      z.object({
        node: NodeIdSchema,
        incarnation: IncarnationSchema,
        links: z.array(z.object({ ring: z.int().min(0).max(7), ageUs: z.int().min(0) })).max(8),
      }),
    )
    .max(1024),
  // A later release may change this field. It then counts as unknown, and the rest of the heartbeat is still accepted.
  networks: z
    .array(
      z.union([
        z.object({ device: DeviceSchema, ring: z.int().min(0).max(7) }),
        z.object({
          device: DeviceSchema,
          address: z.union([z.ipv4(), z.ipv6()]),
          hears: z.array(z.object({ node: NodeIdSchema, ageUs: z.int().min(0) })).max(1024),
        }),
      ]),
    )
    .max(64)
    .optional()
    .catch(undefined),
  note: z
    .object({ ref: ConfigRefSchema, text: z.string().max(NOTE_TEXT_MAX) })
    .optional()
    .catch(undefined),
  ballot: z.object({ atUs: MicrosecondsSchema, leaving: z.boolean() }).nullable(),
  table: z.string().max(16).nullable().default(null).catch(null),
  key: z.string().max(64).nullable().default(null).catch(null),
});

export interface HeartbeatContent {
  readonly heartbeat: Heartbeat;
  readonly keys: KeyNote;
}

export function writeHeartbeat({ heartbeat, keys }: HeartbeatContent): Buffer {
  const { ballot: voterState, ...own } = heartbeat;
  const note = {
    ...(keys.table === null ? {} : { table: keys.table }),
    ...(keys.own === null ? {} : { key: keys.own }),
  };
  const head = { ...own, ...note };
  if (voterState === null) return Buffer.from(JSON.stringify({ ...head, ballot: voterState }));
  const open = { atUs: voterState.name.atUs, leaving: voterState.leaving };
  return Buffer.from(
    `${JSON.stringify({ ...head, config: voterState.stored, ballot: open })}\n${voterState.text}`,
  );
}

/** Parses and validates decrypted content. Null when it is malformed. */
export function readHeartbeat(content: Buffer): HeartbeatContent | null {
  const end = content.indexOf(10);
  let value: unknown;
  try {
    value = JSON.parse(content.toString("utf8", 0, end === -1 ? content.length : end));
  } catch {
    return null;
  }
  const parsed = compiled(HeadSchema).safeParse(value);
  if (!parsed.success) return null;
  const { ballot: voterState, table, key, ...head } = parsed.data;
  const keys = { table, own: key };
  if (voterState === null) return end === -1 ? { heartbeat: { ...head, ballot: voterState }, keys } : null;
  if (end === -1 || head.config === null || content.length - end > VOTER_STATE_TEXT_MAX) return null;
  const carried = {
    node: head.node,
    name: { bootId: head.bootId, atUs: voterState.atUs },
    leaving: voterState.leaving,
    stored: head.config,
    text: content.toString("utf8", end + 1),
  };
  return { heartbeat: { ...head, ballot: carried }, keys };
}
