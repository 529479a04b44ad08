/**
 * The lab record lists on disk what a lab has created, so that `down` can remove everything even if the process that
 * started the lab was killed. Each lab has one directory, /run/quorate-lab/NAME.
 */
import { linkSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { NodeIdSchema, QuorateError } from "@quorate/contracts";
import { z } from "zod";
import { orNull } from "./or-null.ts";
import { isAlive, identifyProcess, ProcessIdSchema, waitUntil } from "./processes.ts";

export const LAB_RUN_ROOT = "/run/quorate-lab";

const PortRecordSchema = z.object({
  /** The switch's end of the cable. */
  name: z.string(),
  /** The host's end, or the bridge that it is plugged into. */
  device: z.string(),
  /** The host's end of the cable if `device` is a bridge, as on a VM host. Null if `device` is itself that end. */
  uplink: z.string().nullable(),
  ring: z.int().min(0),
  mac: z.string(),
  address: z.string(),
  prefixLength: z.int(),
  link: z.enum(["up", "cut", "partitioned", "absent"]),
  /** The bridge that it is plugged into while `link` is "partitioned". */
  bridge: z.string(),
});
export type PortRecord = z.infer<typeof PortRecordSchema>;

const HostRecordSchema = z.object({
  id: NodeIdSchema,
  name: z.string(),
  ports: z.array(PortRecordSchema),
  /** How many times the host has been powered on. */
  boots: z.int().min(0),
  /** How many seconds this boot's CLOCK_MONOTONIC and CLOCK_BOOTTIME are ahead of the computer's. */
  clockOffsetS: z.int().min(0),
  /**
   * The `unshare` process that holds the namespaces, and its child, the host's PID 1. Both are null while the host is
   * off.
   */
  holder: ProcessIdSchema.nullable(),
  init: ProcessIdSchema.nullable(),
  frozen: z.boolean(),
  /** Command lines run once in the host before the node is started for the first time. */
  prepare: z.array(z.array(z.string())),
  prepared: z.boolean(),
  /** The command that PID 1 keeps running. */
  run: z.array(z.string()),
});
export type HostRecord = z.infer<typeof HostRecordSchema>;

const RuleSchema = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("oneway"), from: NodeIdSchema, to: NodeIdSchema }),
  z.object({ kind: z.literal("storage-cut"), host: NodeIdSchema }),
  z.object({ kind: z.literal("storage-only"), host: NodeIdSchema }),
  z.object({ kind: z.literal("loss"), host: NodeIdSchema, percent: z.int().min(0).max(100) }),
]);
export type Rule = z.infer<typeof RuleSchema>;

const StorageRecordSchema = z.object({
  holder: ProcessIdSchema,
  init: ProcessIdSchema,
  link: z.enum(["up", "cut"]),
});
export type StorageRecord = z.infer<typeof StorageRecordSchema>;

const LabRecordSchema = z.object({
  format: z.literal(1),
  name: z.string(),
  /** The checkout whose programs run. */
  root: z.string(),
  /** Where the hosts' disks are. Removed by `down`. */
  dataDir: z.string(),
  tokenMs: z.int(),
  vips: z.array(z.string()),
  servicePort: z.int(),
  clientAddresses: z.array(z.string()),
  observerAddress: z.string(),
  rings: z.int().min(1),
  /** The number of VMs. Every host has their definition files, but none starts automatically. */
  guests: z.int().min(0),
  /** The storage host with the guests' disks. */
  storage: StorageRecordSchema.nullable(),
  /** A directory in /etc/quorate that the first host's `prepare` fills and that is copied to all other hosts. */
  keysDir: z.string(),
  /** The process that takes this lab down when it exits (`npm start`). Null if the lab is taken down manually. */
  owner: ProcessIdSchema.nullable(),
  /** The product's command line as run in a host. */
  quorate: z.array(z.string()),
  switch: ProcessIdSchema.nullable(),
  client: ProcessIdSchema.nullable(),
  hosts: z.array(HostRecordSchema),
  rules: z.array(RuleSchema),
});
export type LabRecord = z.infer<typeof LabRecordSchema>;

export type LabLocation = { name: string; runDir: string };

const NAME_PATTERN = /^[a-z0-9][a-z0-9-]{0,31}$/;

export function locationOf(name: string): LabLocation {
  if (!NAME_PATTERN.test(name)) {
    throw new QuorateError(
      "USAGE",
      `"${name}" is no name for a lab`,
      "Use small letters, digits and dashes.",
    );
  }
  return { name, runDir: join(LAB_RUN_ROOT, name) };
}

function recordPath(place: LabLocation): string {
  return join(place.runDir, "lab.json");
}

/** The lab's record, or null when no lab of that name exists. A damaged record is an error, not absence. */
export function readRecord(place: LabLocation): LabRecord | null {
  const text = orNull(() => readFileSync(recordPath(place), "utf8"));
  return text === null ? null : LabRecordSchema.parse(JSON.parse(text));
}

const LeftoversSchema = z.object({
  dataDir: z.string(),
  switch: ProcessIdSchema.nullable().catch(null),
  client: ProcessIdSchema.nullable().catch(null),
  storage: z.object({ holder: ProcessIdSchema, init: ProcessIdSchema }).nullable().catch(null),
  hosts: z
    .array(z.object({ holder: ProcessIdSchema.nullable(), init: ProcessIdSchema.nullable() }))
    .catch([]),
});
export type Leftovers = z.infer<typeof LeftoversSchema>;

/** Reads what has to be cleaned up, even from a damaged record or one that another version wrote. */
export function readLeftovers(place: LabLocation): Leftovers | null {
  return orNull(() => LeftoversSchema.parse(JSON.parse(readFileSync(recordPath(place), "utf8"))));
}

export function writeRecord(place: LabLocation, record: LabRecord): void {
  mkdirSync(place.runDir, { recursive: true, mode: 0o755 });
  replaceFile(recordPath(place), `${JSON.stringify(record, null, 2)}\n`);
}

/** Replaces a file atomically: a concurrent reader sees either the old or the new text. */
export function replaceFile(path: string, text: string): void {
  const temporary = `${path}.${process.pid}`;
  writeFileSync(temporary, text);
  renameSync(temporary, path);
}

/** Runs `body` while no other command changes this lab. A lock whose owner died is taken over. */
export async function withLock<Result>(place: LabLocation, body: () => Promise<Result>): Promise<Result> {
  const path = `${place.runDir}.lock`;
  const own = identifyProcess(process.pid);
  const taken = await waitUntil(() => takeLock(path, JSON.stringify(own)), 60_000, 25);
  if (!taken) {
    throw new QuorateError(
      "ALREADY_RUNNING",
      `lab ${place.name} is being changed`,
      `Its owner is in ${path}.`,
    );
  }
  try {
    return await body();
  } finally {
    rmSync(path, { force: true });
  }
}

function takeLock(path: string, owner: string): boolean {
  const temporary = `${path}.${process.pid}`;
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(temporary, owner);
  try {
    // link() is atomic, so a lock file is never seen without its owner.
    linkSync(temporary, path);
    return true;
  } catch {
    if (!ownerLives(path)) rmSync(path, { force: true });
    return false;
  } finally {
    rmSync(temporary, { force: true });
  }
}

function ownerLives(path: string): boolean {
  const owner = orNull(() => ProcessIdSchema.safeParse(JSON.parse(readFileSync(path, "utf8"))));
  return owner === null || (owner.success && isAlive(owner.data));
}
