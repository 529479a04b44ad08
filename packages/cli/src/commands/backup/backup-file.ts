/** A backup file has a header line (format, length and SHA-256 of the body), followed by a JSON body. */
import { createHash } from "node:crypto";
import { closeSync, existsSync, openSync, readFileSync, readSync, statSync } from "node:fs";
import { FirmwareContentsSchema, QuorateError, VmIdSchema, VmRecordSchema } from "@quorate/contracts";
import { writeFileDurably } from "@quorate/runtime";
import { z } from "zod";

const MAGIC = "quorate-backup ";
const FORMAT = 1;
const HEADER = /^quorate-backup (\d+) (\d+) ([0-9a-f]{64})$/;

const SavedVmSchema = VmRecordSchema.pick({ prio: true, move: true, relocateAfterMs: true }).extend({
  vm: VmIdSchema,
  /** Whether the VM's desired state was "running". It is restored as stopped either way. */
  wasRunning: z.boolean(),
  /** The address of the host that has the VM's disks. Absent if they are on shared storage. */
  disksOn: z.string().optional(),
  xml: z.string(),
  /** The VM's UEFI variables and TPM state. */
  firmware: FirmwareContentsSchema.optional(),
});
export type SavedVm = z.infer<typeof SavedVmSchema>;

const BackupSchema = z.object({
  cluster: z.string(),
  madeAt: z.string(),
  configuration: z.string(),
  vms: z.array(SavedVmSchema),
});
export type Backup = z.infer<typeof BackupSchema>;

function digestOf(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}

/**
 * Writes a backup that only its owner can read. It replaces an earlier backup, but no other file. Throws QuorateError.
 */
export async function writeBackup(file: string, backup: Backup): Promise<void> {
  const isReplaceable = () => {
    const found = statSync(file);
    return found.isFile() && (found.size === 0 || beginsAsBackup(file));
  };
  if (existsSync(file) && !reading(file, isReplaceable))
    throw new QuorateError("UNSAFE", `${file} exists, and is not a backup of Quorate.`, "Name another file.");
  const body = Buffer.from(`${JSON.stringify(backup, null, 2)}\n`);
  const header = Buffer.from(`${MAGIC}${FORMAT} ${body.length} ${digestOf(body)}\n`);
  try {
    await writeFileDurably(file, Buffer.concat([header, body]), { mode: 0o600 });
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    throw new QuorateError(
      error.code,
      error.message,
      "Name a file in a directory that exists, is writable and has space.",
    );
  }
}

/** Throws QuorateError BACKUP_INVALID. */
export function readBackup(file: string): Backup {
  const refused = (cause: string, hint = "Use another copy of the backup.") =>
    new QuorateError("BACKUP_INVALID", `${file} ${cause}. Nothing was changed.`, hint);
  if (!reading(file, () => beginsAsBackup(file)))
    throw refused("is not a backup of Quorate", "Name a file that `quorate backup` has written.");
  const bytes = reading(file, () => readFileSync(file));
  const end = bytes.indexOf("\n");
  const firstLine = bytes.toString("latin1", 0, Math.max(0, end));
  if (Number(/^\S+ (\d+) /.exec(firstLine)?.[1]) > FORMAT)
    throw refused("is from a later version of Quorate", "Upgrade first: quorate upgrade");
  const [, , length, digest] = HEADER.exec(firstLine) ?? [];
  if (length === undefined) throw refused("is damaged: its first line cannot be read");
  const body = bytes.subarray(end + 1);
  if (body.length < Number(length))
    throw refused(`is incomplete: ${Number(length) - body.length} bytes are missing`);
  if (digestOf(body) !== digest) throw refused("is damaged or was edited: its checksum is wrong");
  try {
    return BackupSchema.parse(JSON.parse(body.toString()));
  } catch (error) {
    const where = error instanceof z.ZodError ? error.issues[0]?.path.join(".") : "its JSON";
    throw refused(`cannot be read by this version: ${where} is invalid`);
  }
}

/** Reads only the beginning, because a mistaken name may be that of a disk image. */
function beginsAsBackup(file: string): boolean {
  const descriptor = openSync(file, "r");
  try {
    const start = Buffer.alloc(MAGIC.length);
    readSync(descriptor, start, 0, start.length, 0);
    return start.toString() === MAGIC;
  } finally {
    closeSync(descriptor);
  }
}

function reading<Result>(file: string, read: () => Result): Result {
  try {
    return read();
  } catch (error) {
    const cause = (error as NodeJS.ErrnoException).code ?? String(error);
    throw new QuorateError(
      "BACKUP_INVALID",
      `${file} cannot be read (${cause}).`,
      "Check its name and its permissions.",
    );
  }
}
