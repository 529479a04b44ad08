/**
 * Decides from nft's JSON listing whether a table drops new IPv4 connections between two ports of one bridge. The kernel shows
 * such a packet to the `forward` hook with the bridge as both its input and its output interface.
 *
 * A condition that is not understood counts in favour of the packet, so a firewall that admits some VMs is never reported.
 */
import { z } from "zod";

const ChainSchema = z.object({
  family: z.string(),
  table: z.string(),
  name: z.string(),
  hook: z.string().optional(),
  policy: z.string().optional(),
});
const StatementSchema = z.record(z.string(), z.unknown());
const RuleSchema = z.object({ chain: z.string(), expr: z.array(StatementSchema) });
const ListingSchema = z.object({
  nftables: z.array(z.object({ chain: ChainSchema.optional(), rule: RuleSchema.optional() })),
});
const MatchSchema = z.object({
  op: z.string(),
  left: z.object({
    meta: z.object({ key: z.string() }).optional(),
    ct: z.object({ key: z.string() }).optional(),
    payload: z.object({ protocol: z.string().optional(), field: z.string().optional() }).optional(),
  }),
  right: z.unknown(),
});
const NamesSchema = z.union([
  z.string().transform((name) => [name]),
  z.array(z.string()),
  z.object({ set: z.array(z.string()) }).transform(({ set }) => set),
]);
const TargetSchema = z.object({ target: z.string() });
/** A match or a target of iptables. nft prints its name and not its arguments. */
const ExtensionSchema = z.object({ type: z.string(), name: z.string() });

export type Rule = z.infer<typeof RuleSchema>;
type Chain = z.infer<typeof ChainSchema>;
export type Statement = z.infer<typeof StatementSchema>;
type Applies = "yes" | "no" | "maybe";
/** `accept` means that some packets may be accepted; `drop` that all are dropped. */
type Verdict = "accept" | "drop" | "return";

const INTERFACE_KEYS = new Set(["iif", "oif", "iifname", "oifname"]);
/** Statements that neither select packets nor decide about them. */
const NEUTRAL = new Set(["counter", "log", "mangle"]);

/** The base chains that bridged IPv4 packets pass while `bridge-nf-call-iptables` is 1. */
export function forwardChains(listing: string): Chain[] {
  return ListingSchema.parse(JSON.parse(listing)).nftables.flatMap(({ chain }) =>
    chain?.hook === "forward" && (chain.family === "ip" || chain.family === "inet") ? [chain] : [],
  );
}

export function rulesIn(listing: string): Rule[] {
  return ListingSchema.parse(JSON.parse(listing)).nftables.flatMap(({ rule }) => rule ?? []);
}

/** The bridges whose traffic this base chain drops. `all` are the rules of the chain's table. */
export function bridgesDroppedBy(
  base: Pick<Chain, "name" | "policy">,
  all: readonly Rule[],
  bridges: readonly string[],
): string[] {
  const rules = Map.groupBy(all, ({ chain }) => chain);
  return bridges.filter((bridge) => {
    // The kernel refuses loops between chains, so this recursion ends.
    const verdicts = new Map<string, Verdict>();
    const verdictOf = (chain: string): Verdict =>
      verdicts.getOrInsertComputed(chain, () => walk(rules.get(chain) ?? [], bridge, verdictOf));
    const verdict = verdictOf(base.name);
    return verdict === "drop" || (verdict === "return" && base.policy === "drop");
  });
}

function walk(
  rules: readonly { expr: Statement[] }[],
  bridge: string,
  verdictOf: (chain: string) => Verdict,
): Verdict {
  let mayHaveReturned = false;
  for (const { expr } of rules) {
    const last = expr.at(-1) ?? {};
    const applies = appliesTo(expr.slice(0, -1), bridge);
    if (applies === "no") continue;
    const target = TargetSchema.safeParse(last["jump"] ?? last["goto"]).data?.target;
    const verdict = target === undefined ? ownVerdict(last) : verdictOf(target);
    if (verdict === "accept") return verdict;
    // A chain that was jumped to returns to this one.
    if (verdict === null || (verdict === "return" && "jump" in last)) continue;
    if (applies === "yes") return mayHaveReturned ? "return" : verdict;
    mayHaveReturned ||= verdict === "return";
  }
  return "return";
}

function ownVerdict(statement: Statement): Verdict | null {
  const target = ExtensionSchema.safeParse(statement["xt"]).data?.name;
  if ("drop" in statement || "reject" in statement || target === "REJECT") return "drop";
  if ("return" in statement) return "return";
  const mayAccept = ["accept", "vmap", "queue"].some((key) => key in statement) || target === "NFQUEUE";
  return mayAccept ? "accept" : null;
}

function appliesTo(conditions: readonly Statement[], bridge: string): Applies {
  const tests = conditions.filter((each) => !Object.keys(each).some((key) => NEUTRAL.has(key)));
  // iptables' conntrack match hides its states. Alone in a rule it is the usual one for established connections.
  const only = tests.length === 1 ? ExtensionSchema.safeParse(tests[0]?.["xt"]).data?.name : undefined;
  if (only === "conntrack" || only === "state") return "no";
  const results = new Set(tests.map((each) => evaluate(each, bridge)));
  if (results.has("no")) return "no";
  return results.has("maybe") ? "maybe" : "yes";
}

function evaluate(condition: Statement, bridge: string): Applies {
  const match = MatchSchema.safeParse(condition["match"]).data;
  const names = NamesSchema.safeParse(match?.right).data;
  if (match === undefined || names === undefined || names.some((name) => name.startsWith("@")))
    return "maybe";
  const { op, left } = match;
  const holds = (isListed: boolean): Applies => (isListed === (op !== "!=") ? "yes" : "no");
  if (INTERFACE_KEYS.has(left.meta?.key ?? ""))
    return holds(
      names.some((name) => (name.endsWith("*") ? bridge.startsWith(name.slice(0, -1)) : name === bridge)),
    );
  if (left.ct?.key === "state") return holds(names.includes("new"));
  // ufw admits ping and nothing else, which is of no use to a VM.
  const isProtocol = left.meta?.key === "l4proto" || left.payload?.field === "protocol";
  return isProtocol && op !== "!=" && names.every((name) => name === "icmp") ? "no" : "maybe";
}
