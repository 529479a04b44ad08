import {
  VOTER_STATE_TEXT_MAX,
  BootIdSchema,
  compiled,
  ConfigRefSchema,
  EchoTextSchema,
  MicrosecondsSchema,
  type NodeId,
  NodeIdSchema,
  parseJsonOrNull,
} from "@quorate/contracts";
import { type Heartbeat, INCARNATION_MAX, type ShortHeartbeats, withOwnPart } from "@quorate/core-membership";
import { z } from "zod";
import type { KeyNote } from "./key-table.ts";

/** Enough for 64 nodes with two keys each. */
const NOTE_TEXT_MAX = 16 * 1024;

/** The kernel's interface names have at most 15 bytes. */
const DeviceSchema = z.string().min(1).max(15);

const IncarnationSchema = z.int().min(1).max(INCARNATION_MAX);

const HearsSchema = z.object({
  node: NodeIdSchema,
  incarnation: IncarnationSchema,
  links: z.array(z.object({ ring: z.int().min(0).max(7), ageUs: z.int().min(0) })).max(8),
});

const RestSchema = z.object({ ageUs: z.int().min(0), except: z.array(NodeIdSchema).max(1024) });

const OwnPartSchema = z.object({ hears: HearsSchema, echo: EchoTextSchema });
type OwnPart = ShortHeartbeats["parts"][number];

/**
 * A datagram's content is one line of JSON, followed by the text of the voter state if there is one. This service does
 * not parse that text. The voter state's node, boot id and stored revision are not repeated: they are the heartbeat's
 * `node`, `bootId` and `config`. A short heartbeat then has one line for each receiver: its id, a tab, and its part.
 */
const HeadSchema = z.object({
  cluster: z.string().min(1).max(64),
  node: NodeIdSchema,
  incarnation: IncarnationSchema,
  bootId: BootIdSchema,
  goodbye: z.boolean(),
  config: ConfigRefSchema.nullable(),
  hears: z.array(HearsSchema).max(1024),
  // A later release may change this field. It then counts as unknown, and the rest of the heartbeat is still accepted.
  networks: z
    .array(
      z.union([
        z.object({ device: DeviceSchema, ring: z.int().min(0).max(7) }),
        z.object({
          device: DeviceSchema,
          address: z.union([z.ipv4(), z.ipv6()]),
          hears: z.array(z.object({ node: NodeIdSchema, ageUs: z.int().min(0) })).max(1024),
          rest: RestSchema.optional(),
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
  readsShort: z.boolean().optional().catch(undefined),
  short: z
    .object({ isUrgent: z.boolean(), rest: z.array(RestSchema.extend({ ring: z.int().min(0) })).max(9) })
    .optional(),
  table: z.string().max(16).nullable().default(null).catch(null),
  key: z.string().max(64).nullable().default(null).catch(null),
});

export interface HeartbeatContent {
  readonly heartbeat: Heartbeat;
  readonly keys: KeyNote;
}

export function writeHeartbeat({ heartbeat, keys }: HeartbeatContent): string {
  const { ballot: voterState, ...own } = heartbeat;
  const note = {
    ...(keys.table === null ? {} : { table: keys.table }),
    ...(keys.own === null ? {} : { key: keys.own }),
  };
  const head = { ...own, ...note };
  if (voterState === null) return JSON.stringify({ ...head, ballot: voterState });
  const open = { atUs: voterState.name.atUs, leaving: voterState.leaving };
  return `${JSON.stringify({ ...head, config: voterState.stored, ballot: open })}\n${voterState.text}`;
}

export function writeOwnPart(part: OwnPart): string {
  return `${part.hears.node}\t${JSON.stringify(part)}`;
}

/** Parses and validates decrypted content. Null when it is malformed. */
export function readHeartbeat(content: Buffer, self: NodeId): HeartbeatContent | null {
  const headLine = lineAt(content, 0);
  const parsed = compiled(HeadSchema).safeParse(parseJsonOrNull(headLine.text));
  if (!parsed.success) return null;
  const { ballot: voterState, table, key, ...head } = parsed.data;
  const keys = { table, own: key };
  const hasText = headLine.end < content.length;
  if (voterState === null)
    return hasText || head.short !== undefined ? null : { heartbeat: { ...head, ballot: null }, keys };
  if (!hasText || head.config === null) return null;
  const { text, end } = lineAt(content, headLine.end + 1);
  if (text.length > VOTER_STATE_TEXT_MAX) return null;
  const name = { bootId: head.bootId, atUs: voterState.atUs };
  const carried = { node: head.node, name, leaving: voterState.leaving, stored: head.config, text };
  const heartbeat = { ...head, ballot: carried };
  if (head.short === undefined) return { heartbeat, keys };
  const part = readOwnPart(content, end, self);
  // By multicast, a host that the sender does not list gets no part. It still learns that the sender does not hear it.
  if (part === null) return { heartbeat: { ...head, short: undefined, ballot: null }, keys };
  return { heartbeat: withOwnPart(heartbeat, part), keys };
}

function readOwnPart(content: Buffer, from: number, self: NodeId): OwnPart | null {
  const prefix = `\n${self}\t`;
  const start = content.indexOf(prefix, from);
  if (start === -1) return null;
  const { text } = lineAt(content, start + prefix.length);
  const parsed = compiled(OwnPartSchema).safeParse(parseJsonOrNull(text));
  return parsed.success && parsed.data.hears.node === self ? parsed.data : null;
}

function lineAt(content: Buffer, start: number): { text: string; end: number } {
  const newline = content.indexOf(10, start);
  const end = newline === -1 ? content.length : newline;
  return { text: content.toString("utf8", start, end), end };
}
