import { readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { describe, expect, it } from "vitest";

const root = resolve(import.meta.dirname, "../../..");

/** Files that record what was released or measured, and the two that have to name the retired words. */
const EXEMPT_FILES = [
  "packages/contracts/test/released/",
  "packages/corosync-conf/test/corpus/",
  "docs/glossary.md",
  "deploy/checks/test/glossary.test.ts",
];

/** Released names keep their spelling, because other versions and users' scripts depend on it. */
const RELEASED_NAMES = [
  // These are fields and enum values, so they pass only where they are quoted, accessed or declared as a key.
  /(["`])(ballots?|folder|unwell)\\?\1|\.(ballots?|folder|unwell)\b/g,
  /(^ *|[{,;] |readonly |get )(ballots?|folder|unwell)(\?|\(\))?:/gm,
  // A configuration key, and its field in --json.
  /live_moves_per_node|liveMovesPerNode/g,
  // A field of `quorate-lab watch --json`.
  /stoodStillMs/g,
  // Metrics and counters.
  /\b(quorate_)?ballots_\w+/g,
  // A reason code, a request, and the abstract socket that locks a directory against other versions too.
  /VM_REIGN|machine-wish|quorate-folder-/g,
  // Names of the simulator's generators and mutations.
  /machines-unwell-|two-hosts-short-reign|repeated-ballot-not-heard/g,
  // A line of nats-server.conf. The server is reloaded whenever that file's text changes.
  /# Whoever has a certificate/g,
  // A sentence that stored journals have.
  /is moved live from node/g,
];

/** Maps each word in the glossary's table "Retired words" to its replacement. */
function readRetiredWords(): Map<string, string> {
  const glossary = readFileSync(join(root, "docs/glossary.md"), "utf8");
  const section = glossary.split(/^## /m).find((text) => text.startsWith("Retired words")) ?? "";
  const rows = [...section.matchAll(/^\| (.+) \| (.+) \|$/gm)].slice(1);
  return new Map(rows.flatMap(([, words = "", use = ""]) => words.split(", ").map((word) => [word, use])));
}

const retired = readRetiredWords();
// The words of a phrase may be joined as in an identifier, or wrapped onto the next line of a comment.
const SEPARATOR = String.raw`(?:[ _-]|\n[ */#]*)`;
const alternatives = [...retired.keys()].join("|").replaceAll(" ", SEPARATOR);
// A word does not begin after a parenthesis, which may close a group in a regular expression.
const RETIRED = new RegExp(`(?<![a-z0-9)])(?:${alternatives})(?![a-z0-9])`, "gi");

function findRetiredWords(text: string): { line: number; word: string; use: string | undefined }[] {
  const words = RELEASED_NAMES.reduce((rest, name) => rest.replaceAll(name, "…"), text).replaceAll(
    /(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z]{2})/g,
    " ",
  );
  return [...words.matchAll(RETIRED)].map((match) => {
    const word = match[0].toLowerCase().replaceAll(/[^a-z]+/g, " ");
    return { line: words.slice(0, match.index).split("\n").length, word, use: retired.get(word) };
  });
}

/** Matches hidden entries and what builds and tests leave behind. A pure test cannot ask git. */
const UNTRACKED = /^(\..*|node_modules|dist|coverage|test-report\.json|.*\.tsbuildinfo)$/;

function filesIn(directory: string): string[] {
  return readdirSync(join(root, directory), { withFileTypes: true })
    .filter((entry) => !UNTRACKED.test(entry.name))
    .flatMap((entry) => {
      const path = join(directory, entry.name);
      if (entry.isDirectory()) return filesIn(path);
      return entry.isFile() ? [path] : [];
    });
}

function checkedFiles(): string[] {
  return ["README.md", ...["deploy", "docs", "packages", "services"].flatMap(filesIn)].filter(
    (file) => !EXEMPT_FILES.some((prefix) => file.startsWith(prefix)),
  );
}

describe("retired words", () => {
  it.each([
    ["const stateFolder = 1;", 1, "folder", "directory"],
    ["first\nconst TCPDoor = 1;", 2, "door", "listener"],
    ["MAX_LIVE_MOVES", 1, "live moves", "live migration"],
    ["// The host stood\n// still.", 1, "stood still", "stall"],
    ["It sent a ballot: none arrived.", 1, "ballot", "voter state"],
  ])("are found in %j", (text, line, word, use) => {
    expect(findRetiredWords(text)).toEqual([{ line, word, use }]);
  });

  it("are not found inside other words or in released names", () => {
    expect(findRetiredWords('the foreign history; { ballot: it.ballot }, "VM_REIGN"')).toEqual([]);
  });

  it("are in no file's name or text", () => {
    const found = checkedFiles().flatMap((file) => {
      const text = readFileSync(join(root, file), "utf8");
      const isBinary = text.includes("\0");
      return [
        ...findRetiredWords(file).map(({ word, use }) => `${file}: "${word}" in the name; use: ${use}`),
        ...findRetiredWords(isBinary ? "" : text).map(
          ({ line, word, use }) => `${file}:${line}: "${word}"; use: ${use}`,
        ),
      ];
    });
    expect(found).toEqual([]);
  });
});
