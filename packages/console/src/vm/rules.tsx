import type { HostNames } from "@quorate/contracts/host-names";
import {
  probeText,
  ruleText,
  VM_RULE_DEFAULTS,
  VM_RULE_LIST,
  type VmRuleField,
} from "@quorate/contracts/rule-values";
import type { VmDetails, VmLine } from "@quorate/queries";
import { MOVES } from "../choices.ts";
import { Fact, Facts } from "../facts.tsx";
import { machines } from "../feed.ts";
import { timeText } from "../format.ts";
import { VmLinks } from "./links.tsx";
import { rulesInForce } from "./rule-fields.ts";

/** Shows the VM's policy, its rules and its groups. `details` is null until they have arrived. */
export function Rules({
  line,
  details,
  hosts,
}: {
  line: VmLine;
  details: VmDetails | null;
  hosts: HostNames;
}) {
  const { vm, prio, move = "live", relocateAfterMs, rules } = line;
  const dependents = (machines.value?.machines ?? []).filter(
    (each) => each.rules?.after?.includes(vm) === true,
  );
  const after = rules?.after ?? [];
  return (
    <section class="card" aria-label="Rules">
      <h2>Rules</h2>
      <Facts layout="list">
        <Fact name="Priority">{prio}</Fact>
        <Fact name="Moved">{MOVES.find(({ value }) => value === move)?.text}</Fact>
        {relocateAfterMs !== undefined && <Fact name="Waits for its host">{timeText(relocateAfterMs)}</Fact>}
        {after.length > 0 && (
          <Fact name="Starts after">
            <VmLinks names={after} />
            <span class="faint">
              ; waits at most {timeText(rules?.afterTimeoutMs ?? VM_RULE_DEFAULTS.afterTimeoutMs)}
            </span>
          </Fact>
        )}
        {dependents.length > 0 && (
          <Fact name="Starts before">
            <VmLinks names={dependents.map((each) => each.vm)} />
          </Fact>
        )}
        {details?.groups.map(({ placement, strict, members }) => (
          <Fact
            key={`${placement} ${strict} ${members.join()}`}
            name={placement === "apart" ? "Apart from" : "Together with"}
          >
            <VmLinks names={members.filter((each) => each !== vm)} />
            {!strict && <span class="faint">, if possible</span>}
          </Fact>
        ))}
        {ruleFacts(rulesInForce(line), hosts).map(([name, text]) => (
          <Fact key={name} name={name}>
            {text}
          </Fact>
        ))}
      </Facts>
    </section>
  );
}

type RuleValues = NonNullable<VmLine["rules"]>;

function ruleFacts(rules: RuleValues, hosts: HostNames): [string, string][] {
  const formats = { duration: timeText, node: (id: number) => hosts.of(id) };
  const phrased = phrasedFacts(rules, hosts);
  return VM_RULE_LIST.flatMap((rule): [string, string][] => {
    const text = rule.field in phrased ? phrased[rule.field] : ruleText(rule, rules, formats);
    return text === undefined ? [] : [[rule.label, text]];
  });
}

/** The rules that are shown together, as a phrase or with their default. One that is undefined here has no line. */
function phrasedFacts(rules: RuleValues, hosts: HostNames): Partial<Record<VmRuleField, string | undefined>> {
  const { probe, onFailure, onShutdown, prefer, failback } = rules;
  const time = (field: "probeGraceMs" | "probeTimeoutMs") =>
    timeText(rules[field] ?? VM_RULE_DEFAULTS[field]);
  const restarts = rules.maxRestarts ?? (onFailure === "restart" ? VM_RULE_DEFAULTS.maxRestarts : undefined);
  const names = (nodes: readonly number[]) => nodes.map((node) => hosts.of(node)).join(", ");
  return {
    // `Rules` shows these two, with links.
    after: undefined,
    afterTimeoutMs: undefined,
    probe:
      probe &&
      `${probeText(probe)}; has ${time("probeGraceMs")} to boot, and may fail for ${time("probeTimeoutMs")}`,
    probeGraceMs: undefined,
    probeTimeoutMs: undefined,
    onFailure: onFailure === "restart" ? "it is restarted" : "that is reported",
    maxRestarts: restarts === undefined ? undefined : `at most ${restarts} in an hour`,
    onShutdown: onShutdown === "stay-off" ? "it stays off" : "it is started again",
    hosts: rules.hosts === undefined ? "any host" : names(rules.hosts),
    prefer: prefer && `${names(prefer)}${failback === true ? ", and returns there" : ""}`,
    failback: undefined,
  };
}
