/**
 * Cores, journals and older versions know hosts by their node ids, and say "node 4". People know them by name, so
 * the ids are replaced where text is shown. Stored reasons and facts keep the ids.
 */
import { printable, quotedForShell } from "./printable.ts";

/** A number that counts something, as in "removed the node 3 times", or that begins an address, is not a node id. */
const ID = String.raw`\d+(?![\w/%-]|[.:]\d| (?:ms|s|min|times?)\b)`;
const START = String.raw`(?<![\w/.=-])`;
const MENTION = new RegExp(
  [
    String.raw`(?<command>quorate node (?:confirm-off|drain|undrain|remove|prio) |quorate master move |quorate vm move (?:[^\s']+) )(?<argument>${ID})`,
    String.raw`${START}(?:(?:The|the) )?[Nn]odes (?<several>${ID}(?:(?:, | and | )${ID})*)`,
    String.raw`${START}(?<!\b(?:This|this|per) )[Nn]ode (?<one>${ID})(?: \((?<remark>[^()\s]+)\))?`,
  ].join("|"),
  "g",
);
/** Text in quotes is cited from a user or a tool. An apostrophe inside a word opens no quote. */
const QUOTED = /"[^"\n]*"|(?<!\w)'[^'\n]*'(?!\w)/g;

/** `node 2`, `nodes 2 and 4`, `nodes 2, 4 and 8` */
export function nodesText(nodes: readonly (number | string)[]): string {
  if (nodes.length < 2) return `node ${nodes.join("")}`;
  return `nodes ${nodes.slice(0, -1).join(", ")} and ${nodes.at(-1)}`;
}

interface NamedNode {
  readonly id: number;
  readonly name?: string | null | undefined;
}

/** Whether a text could be mistaken for the mention of a host, as the VM name "k8s node 2" could. */
export function readsAsHost(text: string): boolean {
  return /nodes? \d/i.test(text);
}

export class HostNames {
  readonly #nodes: readonly NamedNode[];
  readonly #names = new Map<number, string>();
  readonly #userTexts: readonly string[];

  /**
   * `userTexts` are texts that users chose and that sentences may contain, such as VM names. `inText` never changes
   * them: if a VM is called "node 2", those words stay as they are, even where they mean the host.
   */
  constructor(nodes: readonly NamedNode[], userTexts: readonly string[] = []) {
    this.#nodes = nodes;
    for (const { id, name } of nodes) {
      // A name that two hosts share, or that reads as an id, would point to the wrong host.
      if (name == null || /^\d*$/.test(name)) continue;
      if (nodes.every((other) => other.id === id || other.name !== name))
        this.#names.set(id, printable(name));
    }
    this.#userTexts = [...new Set(userTexts.filter(readsAsHost))];
  }

  /** Returns the same names, with more texts that `inText` must not change. */
  keeping(userTexts: readonly string[]): HostNames {
    return new HostNames(this.#nodes, [...this.#userTexts, ...userTexts]);
  }

  /** Returns the host's name, or "node 4" if it has none. */
  of(id: number): string {
    return this.#names.get(id) ?? `node ${id}`;
  }

  /** Returns the host's name, or its bare id, for a table column or a list that is known to hold hosts. */
  short(id: number): string {
    return this.#names.get(id) ?? String(id);
  }

  /** Returns the host as an argument of a command that the user will type. */
  argument(id: number): string {
    return quotedForShell(this.short(id));
  }

  /** Returns "h1, h2 and node 3". */
  list(ids: readonly number[]): string {
    const names = ids.map((id) => this.of(id));
    return names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
  }

  /** Like `list`, but shorter where no host has a name: "nodes 1, 2, 3". */
  several(ids: readonly number[]): string {
    const isNameless = ids.length > 1 && !ids.some((id) => this.#names.has(id));
    return isNameless ? `nodes ${ids.join(", ")}` : this.list(ids);
  }

  /** Replaces "node 4", "nodes 1, 2" and the node id in a `quorate` command by names. Pad columns afterwards. */
  inText(text: string): string {
    if (this.#names.size === 0) return text;
    const kept = this.#keptRanges(text);
    let result = "";
    let end = 0;
    for (const match of text.matchAll(MENTION)) {
      const matchEnd = match.index + match[0].length;
      if (kept.some(([from, to]) => from < matchEnd && match.index < to)) continue;
      result += text.slice(end, match.index) + (this.#replacement(match.groups ?? {}) ?? match[0]);
      end = matchEnd;
    }
    return result + text.slice(end);
  }

  #replacement({ command, argument, several, one, remark }: Partial<Record<string, string>>): string | null {
    if (command !== undefined) return `${command}${this.argument(Number(argument))}`;
    const ids = (several ?? one ?? "").match(/\d+/g)?.map(Number) ?? [];
    if (!ids.some((id) => this.#names.has(id))) return null;
    const names = this.list(ids);
    return remark === undefined || remark === names ? names : `${names} (${remark})`;
  }

  #keptRanges(text: string): [number, number][] {
    const ranges = [...text.matchAll(QUOTED)].map(({ index, 0: { length } }): [number, number] => [
      index,
      index + length,
    ]);
    for (const userText of this.#userTexts) {
      for (let at = text.indexOf(userText); at !== -1; at = text.indexOf(userText, at + 1))
        ranges.push([at, at + userText.length]);
    }
    return ranges;
  }
}
