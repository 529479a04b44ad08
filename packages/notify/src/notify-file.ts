/**
 * Reads notify.conf, the list of receivers. It holds secrets and commands, so only root may have access to it, and no
 * error quotes any of it: a secret may stand where a key was expected.
 */
import { closeSync, constants, fstatSync, openSync, readFileSync } from "node:fs";
import { isAbsolute } from "node:path";
import { QuorateError, quotedForShell } from "@quorate/contracts";
import { bareWord, type ConfSection, parseDocument } from "@quorate/corosync-conf";

const BYTES_LIMIT = 65_536;
const RECEIVERS_LIMIT = 16;

interface HttpTarget {
  readonly url: URL;
  readonly token: string | null;
  readonly caFile: string | null;
}

export type Target =
  | ({ readonly kind: "webhook" | "slack" | "ntfy" } & HttpTarget)
  | ({ readonly kind: "telegram"; readonly chatId: string } & HttpTarget)
  | {
      readonly kind: "mail";
      readonly to: readonly string[];
      readonly from: string | null;
      readonly sendmail: string;
    }
  | { readonly kind: "command"; readonly argv: readonly string[] };

/** `name` is its kind, with a number from the second of that kind on. It is all that may be shown of a receiver. */
export type Receiver = Target & { readonly name: string };

const KEYS = {
  webhook: ["url", "token", "ca_file"],
  slack: ["url", "ca_file"],
  telegram: ["token", "chat_id", "url", "ca_file"],
  ntfy: ["url", "token", "ca_file"],
  mail: ["to", "from", "sendmail"],
  command: ["run"],
} as const;
type Kind = keyof typeof KEYS;

/** Throws QuorateError NOTIFY_INVALID. */
export function readNotifyFile(path: string): { receivers: Receiver[]; content: Buffer } {
  const content = readPrivate(path);
  return { receivers: parseNotifyFile(content.toString(), path), content };
}

function readPrivate(path: string): Buffer {
  const word = quotedForShell(path);
  const refuse = (what: string, hint: string) => new QuorateError("NOTIFY_INVALID", `${path} ${what}.`, hint);
  let file: number;
  try {
    file = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT")
      throw refuse(
        "does not exist, so this host sends no notifications",
        `Create it, and add receivers as notifications.md in the manual describes: install -m 600 /dev/null ${word}`,
      );
    if (code === "ELOOP") throw refuse("is a symbolic link", "Put the file itself there.");
    throw refuse(`cannot be opened (${code})`, "Run the command as root, and check the disk.");
  }
  try {
    const facts = fstatSync(file);
    if (!facts.isFile()) throw refuse("is not a regular file", "Put a file there.");
    if (facts.uid !== process.geteuid?.())
      throw refuse(
        `belongs to another user (${facts.uid})`,
        `Check its content, then run: chown root: ${word}`,
      );
    if ((facts.mode & 0o077) !== 0)
      throw refuse(
        `is open to other users (mode ${(facts.mode & 0o777).toString(8)})`,
        `Run: chmod 600 ${word}`,
      );
    if (facts.size > BYTES_LIMIT) throw refuse(`is larger than ${BYTES_LIMIT} bytes`, "Shorten it.");
    return readFileSync(file);
  } finally {
    closeSync(file);
  }
}

type Refuse = (line: number, what: string, hint: string) => QuorateError;

export function parseNotifyFile(text: string, path: string): Receiver[] {
  const refuse: Refuse = (line, what, hint) =>
    new QuorateError("NOTIFY_INVALID", `${path}:${line}: ${what}.`, hint);
  const parsed = parseDocument(text, path);
  if (!parsed.ok)
    throw refuse(
      parsed.diagnostics[0]?.line ?? 1,
      "this line cannot be read, or its braces do not match",
      "Write each `name {`, `key: value`, `}` and `# comment` on a line of its own, in UTF-8.",
    );
  const kinds = `Each receiver is one of these sections: ${Object.keys(KEYS).join(", ")}.`;
  const receivers: Receiver[] = [];
  for (const entry of parsed.document.root.entries) {
    if (entry.kind !== "section" || !Object.hasOwn(KEYS, entry.name))
      throw refuse(entry.line, "this is not a receiver", kinds);
    if (receivers.length === RECEIVERS_LIMIT)
      throw refuse(entry.line, `there are more than ${RECEIVERS_LIMIT} receivers`, "Remove some.");
    const kind = entry.name as Kind;
    const number = receivers.filter((each) => each.kind === kind).length + 1;
    receivers.push({
      ...targetOf(kind, new Values(kind, entry, refuse)),
      name: number === 1 ? kind : `${kind} ${number}`,
    });
  }
  if (receivers.length === 0)
    throw refuse(1, "there is no receiver", `${kinds} To send nothing, remove the file.`);
  return receivers;
}

function targetOf(kind: Kind, values: Values): Target {
  if (kind === "command") return { kind, argv: values.required("run", COMMAND) };
  if (kind === "mail") {
    const sendmail = values.optional("sendmail", PATH) ?? "/usr/sbin/sendmail";
    return { kind, to: values.required("to", ADDRESSES), from: values.optional("from", ADDRESS), sendmail };
  }
  const caFile = values.optional("ca_file", PATH);
  if (kind !== "telegram") {
    const url = values.required("url", kind === "ntfy" ? TOPIC_URL : HTTP_URL);
    return { kind, url, token: values.optional("token", TOKEN), caFile };
  }
  const url = new URL(values.optional("url", HTTP_URL) ?? "https://api.telegram.org");
  url.pathname = `${url.pathname.replace(/\/$/, "")}/bot${values.required("token", BOT_TOKEN)}/sendMessage`;
  return { kind, url, token: null, caFile, chatId: values.required("chat_id", CHAT) };
}

interface ValueType<Value> {
  readonly expected: string;
  read(text: string): Value | null;
}

function word(pattern: RegExp, expected: string): ValueType<string> {
  return { expected, read: (text) => (pattern.test(bareWord(text)) ? bareWord(text) : null) };
}

const TOKEN = word(/^[!-~]+$/, "the token alone, without blanks");
const BOT_TOKEN = word(/^\d+:[\w-]+$/, "the token from BotFather: digits, a colon, and letters");
const CHAT = word(/^(?:-?\d+|@\w+)$/, "the number of the chat, or @name of a channel");
const PATH = word(/^\/\S*$/, "an absolute path without blanks");
/** An address never begins with a hyphen, so sendmail cannot take it for an option. */
const ADDRESS = word(
  /^\w[\w.+=-]*(?:@[A-Za-z\d][A-Za-z\d.-]*)?$/,
  "a mail address without a name, like ops@example.org",
);
const ADDRESSES: ValueType<string[]> = {
  expected: "mail addresses without names, separated by commas",
  read(text) {
    const addresses = bareWord(text)
      .split(/[\s,;]+/)
      .map(ADDRESS.read);
    return addresses.every((address) => address !== null) ? addresses : null;
  },
};
const HTTP_URL: ValueType<URL> = {
  expected: "an address that begins with https:// or http://, without blanks or a comment behind it",
  read(text) {
    const url = /^https?:\/\/\S+$/i.test(bareWord(text)) ? URL.parse(bareWord(text)) : null;
    // Node decodes the login of a URL, and fails on a percent sign that encodes nothing.
    return url === null || /%(?![\da-f]{2})/i.test(url.username + url.password) ? null : url;
  },
};
const TOPIC_URL: ValueType<URL> = {
  expected: "the address of a topic, like https://ntfy.sh/mytopic",
  read(text) {
    const url = HTTP_URL.read(text);
    return url !== null && /\/[\w-]{1,64}$/.test(url.pathname) ? url : null;
  },
};
const COMMAND: ValueType<string[]> = {
  expected:
    "the absolute path of a program, and its arguments. There is no shell: put pipes and variables into a script",
  read(text) {
    const words = text.match(/"[^"]*"|'[^']*'|\S+/g) ?? [];
    const isQuoted = (each: string) => /^(["']).*\1$/.test(each);
    if (words.some((each) => !isQuoted(each) && /["'`$|;<>]|^[#&]/.test(each))) return null;
    const argv = words.map((each) => (isQuoted(each) ? each.slice(1, -1) : each));
    return isAbsolute(argv[0] ?? "") ? argv : null;
  },
};

/** The keys of one receiver. */
class Values {
  readonly #kind: Kind;
  readonly #line: number;
  readonly #refuse: Refuse;
  readonly #values = new Map<string, { line: number; value: string }>();

  constructor(kind: Kind, section: ConfSection, refuse: Refuse) {
    this.#kind = kind;
    this.#line = section.line;
    this.#refuse = refuse;
    const keys: readonly string[] = KEYS[kind];
    for (const entry of section.entries) {
      if (entry.kind !== "key" || !keys.includes(entry.key))
        throw refuse(entry.line, `this is not a key of ${kind}`, `Its keys are: ${keys.join(", ")}.`);
      if (this.#values.has(entry.key))
        throw refuse(
          entry.line,
          `"${entry.key}" is given twice`,
          `Remove one, or write a second section ${kind}.`,
        );
      this.#values.set(entry.key, entry);
    }
  }

  optional<Value>(key: string, type: ValueType<Value>): Value | null {
    const entry = this.#values.get(key);
    if (entry === undefined) return null;
    const value = type.read(entry.value);
    if (value === null) throw this.#refuse(entry.line, `"${key}" cannot be used`, `Write ${type.expected}.`);
    return value;
  }

  required<Value>(key: string, type: ValueType<Value>): Value {
    const value = this.optional(key, type);
    if (value === null)
      throw this.#refuse(this.#line, `${this.#kind} has no "${key}"`, `Add it, with ${type.expected}.`);
    return value;
  }
}
