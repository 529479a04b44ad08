import { type CheckedValue, clipped, quoted, refused } from "./checked-value.ts";

/**
 * Cleans up values that were pasted from a web page, a word processor or another program. Quotes have no meaning in
 * this grammar: corosync treats them, and invisible characters, as part of the value.
 */

const QUOTE = "\"'`“”„‟‘’‚‛«»";
/** Unusual spaces, and zero-width marks and joiners. The parser has already trimmed ordinary spaces and tabs. */
const INVISIBLE_CHARACTERS = "\\p{Zs}\\p{Zl}\\p{Zp}\\p{Cf}";
const EDGE_OF_TEXT = new RegExp(`^[${INVISIBLE_CHARACTERS}]+|[${INVISIBLE_CHARACTERS}]+$`, "gu");
const IN_QUOTES = new RegExp(`^[${QUOTE}](.*)[${QUOTE}]$`, "u");
const EDGE_OF_WORD = new RegExp(
  `^[${QUOTE}${INVISIBLE_CHARACTERS}]+|[${QUOTE}${INVISIBLE_CHARACTERS},;]+$`,
  "gu",
);

/** Strips invisible characters from both ends, and one pair of enclosing quotes. */
function bareText(text: string): string {
  const visible = text.replace(EDGE_OF_TEXT, "");
  const inside = IN_QUOTES.exec(visible)?.[1]?.replace(EDGE_OF_TEXT, "");
  return inside === undefined || inside === "" ? visible : inside;
}

/** Strips unpaired quotes and trailing commas too. Use it for single words, which never start or end with those. */
export function bareWord(text: string): string {
  return text.replace(EDGE_OF_WORD, "");
}

/** Accepts the stripped value, with a warning if it differs from the original text. */
function readAs(value: string, key: string, text: string): CheckedValue {
  if (value === text) return { ok: true, value };
  const what = `"${key}" is read as ${clipped(value)}, without what stands around it: ${clipped(text)}`;
  return { ok: true, value, warning: { what, remedy: `write ${clipped(value)} alone` } };
}

export function checkText(key: string, text: string): CheckedValue {
  return readAs(bareText(text), key, text);
}

/** A name that people type in commands. */
export function checkName(key: string, text: string): CheckedValue {
  return readAs(bareWord(text) || text, key, text);
}

/**
 * The cluster name is never stripped. It is in every heartbeat, so reading it differently from an earlier version would
 * split the cluster.
 */
export function checkClusterName(key: string, text: string): CheckedValue {
  if (!/^[^\p{C}]{1,64}$/u.test(text))
    return refused(`"${key}" cannot be ${quoted(text)}`, `write ${CLUSTER_NAME_EXPECTATION}`);
  const bare = bareWord(text);
  if (bare === text || bare === "") return { ok: true, value: text };
  const what = `what stands around the name is part of "${key}": ${clipped(text)}`;
  return {
    ok: true,
    value: text,
    warning: {
      what,
      remedy: `write ${clipped(bare)} before the first start; a running cluster keeps its name`,
    },
  };
}

export const CLUSTER_NAME_EXPECTATION = "a name (1 to 64 characters)";

/**
 * Quotes are preserved, because the shell interprets them. Quotes around the whole line get a warning, because they
 * make it one word.
 */
export function checkCommand(key: string, text: string): CheckedValue {
  const inside = IN_QUOTES.exec(text)?.[1] ?? "";
  const isOneWord = inside.includes(" ") && !new RegExp(`[${QUOTE}]`, "u").test(inside);
  if (!isOneWord) return { ok: true, value: text };
  const what = `the quotes make one word of "${key}": /bin/sh looks for a program called ${clipped(inside)}`;
  return {
    ok: true,
    value: text,
    warning: { what, remedy: "delete them, unless its name has these blanks" },
  };
}

const INTERFACE = /^(?!\.{1,2}$)[^\s/:]{1,15}$/;

/**
 * Recognises two pasted forms: `ip` shows a parent device as `vmbr0.100@vmbr0`, and ifconfig called an alias `vmbr0:1`.
 */
export function checkInterface(key: string, text: string): CheckedValue {
  const [name = ""] = bareWord(text).split("@");
  if (INTERFACE.test(name)) return readAs(name, key, text);
  const [device = "", ...label] = name.split(":");
  if (label.length > 0 && INTERFACE.test(device)) {
    const what = `"${key}" is ${clipped(name)}, the old name of a second address on ${device}`;
    return refused(what, `write ${device}: the address is added to what it has`);
  }
  return refused(`"${key}" cannot be ${quoted(text)}`, `write ${INTERFACE_EXPECTATION}`);
}

export const INTERFACE_EXPECTATION = "the name of an interface (1 to 15 characters without blank, / and :)";
