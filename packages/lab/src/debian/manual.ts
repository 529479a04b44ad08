/**
 * Extracts the commands that tests run from the manual. A page marks such a code block with a comment on the line
 * before it:
 *
 *     <!-- step first-cluster: every other host -->
 *     ```sh
 *     quorate init --node-id 4
 *     ```
 *
 * The marker is `step NAME: HOST`. Blocks with the same name form one procedure, in page order. HOST is `first host`,
 * `every host`, `every other host` or `node N`. With `save PATH on HOST` the block is the content of that file. In a
 * block that is not `sh`, only the lines with a prompt (`# quorate …`) are run, and the others are sample output. A
 * test that follows a step with `nano` has to provide that command.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const GROUPS = ["first host", "every host", "every other host"] as const;
export type Where = (typeof GROUPS)[number] | { readonly node: number };

export type Step = {
  readonly procedure: string;
  readonly where: Where;
  /** The commands to run or, if `file` is set, the content of that file. */
  readonly text: string;
  readonly file: string | null;
  /** The block's line number in the page. */
  readonly line: number;
};

/** Every marked block of docs/manual, page by page. */
export function readManual(root: string): Step[] {
  const directory = join(root, "docs/manual");
  const pages = readdirSync(directory).filter((name) => name.endsWith(".md"));
  return pages.sort().flatMap((name) => readSteps(readFileSync(join(directory, name), "utf8")));
}

const MARK = /^\s*<!-- step (.*?) -->$/;
const FENCE = /^(\s*)```(\S*)$/;

/** Returns every marked block of a page. Throws with the line number if a marker is malformed or has no block. */
export function readSteps(page: string): Step[] {
  const lines = page.split("\n");
  return lines.flatMap((line, index) => {
    const mark = MARK.exec(line)?.[1];
    return mark === undefined ? [] : [readStep(lines, index, mark)];
  });
}

function readStep(lines: readonly string[], index: number, mark: string): Step {
  const fault = (what: string) => new Error(`line ${index + 1}: "${mark}": ${what}`);
  const [, procedure, file, host] = /^([a-z-]+): (?:save (\S+) on )?(.+)$/.exec(mark) ?? [];
  if (procedure === undefined || host === undefined) throw fault("not NAME: HOST");
  const where = readWhere(host);
  if (where === null) throw fault(`no such host as "${host}"`);
  const fence = FENCE.exec(lines[index + 1] ?? "");
  const end = lines.findIndex((line, at) => at > index + 1 && line.trim() === "```");
  if (fence === null || end === -1) throw fault("no code block follows");
  const indent = fence[1]?.length ?? 0;
  const block = lines.slice(index + 2, end).map((line) => line.slice(indent));
  const isTyped = file !== undefined || fence[2] === "sh";
  const typed = isTyped ? block : block.filter((line) => line.startsWith("# ")).map((line) => line.slice(2));
  if (typed.length === 0) throw fault("nothing in it is typed");
  return { procedure, where, text: `${typed.join("\n")}\n`, file: file ?? null, line: index + 1 };
}

function readWhere(text: string): Where | null {
  const node = /^node (\d+)$/.exec(text)?.[1];
  if (node !== undefined) return { node: Number(node) };
  return GROUPS.find((group) => group === text) ?? null;
}

/** Replaces the example node id, which is the only part of a step that differs between hosts. */
export function forNode(text: string, id: number): string {
  return text.replaceAll(/(--node-id |QUORATE_NODE_ID=)\d+/g, `$1${id}`);
}
