import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { revisionText } from "@quorate/contracts/revision-text";

const directory = join(import.meta.dirname, "corpus");

export interface CorpusFile {
  readonly name: string;
  readonly bytes: Uint8Array;
  readonly text: string;
}

/** Returns every file in test/corpus. They were written for these tests, in the style of real configurations. */
export function corpus(): CorpusFile[] {
  return readdirSync(directory)
    .filter((name) => name.endsWith(".conf"))
    .sort()
    .map((name) => {
      const bytes = new Uint8Array(readFileSync(join(directory, name)));
      return { name, bytes, text: revisionText(bytes) };
    });
}

/** Returns the path of the expected report for a corpus file. */
export function expectedReport(name: string): string {
  return join(directory, name.replace(/\.conf$/, ".expect"));
}
