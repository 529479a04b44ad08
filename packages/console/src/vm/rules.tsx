import type { HostNames } from "@quorate/contracts/host-names";
import { probeText, VM_RULE_DEFAULTS } from "@quorate/contracts/rule-values";
import type { VmDetails, VmLine } from "@quorate/queries";
import { MOVES } from "../choices.ts";
import { Fact, Facts } from "../facts.tsx";
import { machines } from "../feed.ts";
import { timeText } from "../format.ts";
import { VmLinks } from "./links.tsx";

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
        {ruleFacts(rules ?? {}, hosts).map(([name, text]) => (
          <Fact key={name} name={name}>
            {text}
          </Fact>
        ))}
      </Facts>
    </section>
  );
}

/** Defaults are filled in where they belong to a rule that is set. */
function ruleFacts(rules: NonNullable<VmLine["rules"]>, hosts: HostNames): [string, string][] {
  const { probe, readyAfterMs, onFailure, onShutdown, prefer, failback } = rules;
  const time = (key: "probeGraceMs" | "probeTimeoutMs") => timeText(rules[key] ?? VM_RULE_DEFAULTS[key]);
  const restarts = rules.maxRestarts ?? (onFailure === "restart" ? VM_RULE_DEFAULTS.maxRestarts : undefined);
  const names = (nodes: readonly number[]) => nodes.map((node) => hosts.of(node)).join(", ");
  const facts: Record<string, string | undefined> = {
    "Runs on": rules.hosts === undefined ? "any host" : `only ${names(rules.hosts)}`,
    Prefers: prefer && `${names(prefer)}${failback === true ? ", and returns there" : ""}`,
    Probe:
      probe &&
      `${probeText(probe)}; has ${time("probeGraceMs")} to boot, and may fail for ${time("probeTimeoutMs")}`,
    "Ready after": readyAfterMs === undefined || probe !== undefined ? undefined : timeText(readyAfterMs),
    "If its guest fails": onFailure === "restart" ? "it is restarted" : "that is reported",
    Restarts: restarts === undefined ? undefined : `at most ${restarts} in an hour`,
    "If it shuts down": onShutdown === "stay-off" ? "it stays off" : "it is started again",
  };
  return Object.entries(facts).flatMap(([name, text]) => (text === undefined ? [] : [[name, text]]));
}
