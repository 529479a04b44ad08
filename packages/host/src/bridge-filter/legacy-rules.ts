/** Converts the output of `iptables-legacy-save` to nft's JSON format, as far as `forward-rules.ts` needs it. */
import type { Rule, Statement } from "./forward-rules.ts";

const TOKEN = /"(?:[^"\\]|\\.)*"|\S+/g;
const META_KEYS: Readonly<Record<string, string>> = { "-i": "iifname", "-o": "oifname", "-p": "l4proto" };
const VERDICTS: Readonly<Record<string, string>> = {
  ACCEPT: "accept",
  DROP: "drop",
  REJECT: "reject",
  RETURN: "return",
  QUEUE: "queue",
  NFQUEUE: "queue",
};

/** The rules of one table, and the policy of its chain FORWARD. */
export function legacyTable(text: string): { policy: string; rules: Rule[] } {
  const rules = text.split("\n").flatMap((line) => {
    const [command, chain = "", ...tokens] = line.match(TOKEN) ?? [];
    return command === "-A" ? [{ chain, expr: statementsOf(tokens) }] : [];
  });
  return { policy: /^:FORWARD DROP/m.test(text) ? "drop" : "accept", rules };
}

function statementsOf(tokens: readonly string[]): Statement[] {
  const statements: Statement[] = [];
  for (const [index, token] of tokens.entries()) {
    const value = tokens[index + 1] ?? "";
    // A target such as LOG is treated as an empty chain, which returns.
    if (token === "-j") return [...statements, verdictOf(value)];
    if (token === "-g") return [...statements, { goto: { target: value } }];
    // `-m` only loads a module; the options after it are the conditions.
    if (!token.startsWith("-") || token === "-m" || token === "--comment") continue;
    statements.push(matchOf(token, value, tokens[index - 1] === "!" ? "!=" : "=="));
  }
  return [...statements, { counter: null }];
}

function verdictOf(target: string): Statement {
  return Object.hasOwn(VERDICTS, target) ? { [VERDICTS[target] ?? ""]: null } : { jump: { target } };
}

function matchOf(option: string, value: string, op: string): Statement {
  const key = META_KEYS[option];
  if (key !== undefined) return { match: { op, left: { meta: { key } }, right: value.replace(/\+$/, "*") } };
  if (option !== "--ctstate" && option !== "--state") return { unknown: option };
  return { match: { op, left: { ct: { key: "state" } }, right: value.toLowerCase().split(",") } };
}
