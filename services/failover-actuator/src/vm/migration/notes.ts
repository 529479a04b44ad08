import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type MigrationNote, MigrationNoteSchema } from "@quorate/contracts";

const SUFFIX = ".json";

/**
 * Remembers the outgoing live migrations for the next incarnation, because libvirt forgets a transient domain with its
 * process. The notes are in the run directory, so a reboot ends them together with the migrations.
 */
export class MigrationNotes {
  readonly #directory: string;

  constructor(runDir: string) {
    this.#directory = join(runDir, "migrations");
  }

  resultFileOf(vm: string): string {
    return join(this.#directory, `${vm}.result`);
  }

  /** Throws file system errors. */
  add(note: MigrationNote): void {
    mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
    // The result of an earlier migration must never stand beside this note.
    this.delete(note.vm);
    writeFileSync(join(this.#directory, note.vm + SUFFIX), JSON.stringify(note));
  }

  delete(vm: string): void {
    for (const file of [this.resultFileOf(vm), join(this.#directory, vm + SUFFIX)])
      rmSync(file, { force: true });
  }

  /** A note that a crash has cut short belongs to a migration that never began. */
  readAll(): MigrationNote[] {
    const files = attempt(() => readdirSync(this.#directory)).flat();
    return files
      .filter((file) => file.endsWith(SUFFIX))
      .flatMap((file) =>
        attempt(() =>
          MigrationNoteSchema.parse(JSON.parse(readFileSync(join(this.#directory, file), "utf8"))),
        ),
      );
  }
}

function attempt<Value>(read: () => Value): Value[] {
  try {
    return [read()];
  } catch {
    return [];
  }
}
