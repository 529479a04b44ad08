import { rmSync } from "node:fs";
import { join } from "node:path";
import type { z } from "zod";
import { readRunFile, writeRunFileSync } from "./run-file.ts";

/** A file in the run directory in which a process leaves a note for others. Null stands for a missing file. */
export function optionalRunFile<Note extends object>(name: string, schema: z.ZodType<Note>, mode: number) {
  return {
    read: (runDir: string): Note | null => {
      try {
        return readRunFile(join(runDir, name), schema);
      } catch {
        return null;
      }
    },
    /** Returns whether the file was written or removed. The run directory may be full. */
    store: (runDir: string, note: Note | null): boolean => {
      try {
        if (note === null) rmSync(join(runDir, name), { force: true });
        else writeRunFileSync(join(runDir, name), note, mode);
        return true;
      } catch {
        return false;
      }
    },
  };
}
