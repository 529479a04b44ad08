import { PRIO_MAXIMUM, QuorateError, type VmMove, VmMoveSchema } from "@quorate/contracts";
import { Argument, type Command, Option } from "commander";
import { choiceOption, relocateAfter, wholeNumber } from "../argument-types.ts";
import { createGroup, deleteGroup, listGroups } from "../commands/rules/groups.ts";
import { setPolicy } from "../commands/rules/policy.ts";
import { flagOf } from "../commands/rules/rule-flags.ts";
import type { NamingOutput } from "../naming-output.ts";
import { type SetAction, withNodeOptions } from "./registration.ts";

/** The key of each rule in the section `machines.vm`, and its flag's value and help. */
const RULES = [
  ["after", "vm,...", "start it when these VMs are ready; or none"],
  ["after_timeout", "time", "how long it waits for them at most"],
  ["probe", "probe", "tcp://HOST:PORT, an http(s) URL, agent, or none"],
  ["probe_grace", "time", "how long it may boot until its probe passes"],
  ["probe_timeout", "time", "how long its probe may fail"],
  ["ready_after", "time", "when it counts as ready, if it has no probe"],
  ["on_failure", "what", "report or restart a guest that has failed"],
  ["max_restarts", "number", "the most restarts in an hour"],
  ["on_shutdown", "what", "restart or stay-off, if it shuts itself down"],
  ["hosts", "node,...", "run it only on these hosts; none lifts the limit"],
  ["prefer", "node,...", "the hosts that it prefers, the best first; or none"],
  ["failback", "yes|no", "return it to a preferred host that is back"],
] as const;

export function addPolicy(vm: Command, output: NamingOutput, setAction: SetAction): void {
  const policy = withNodeOptions(vm.command("policy"), "act")
    .summary("set how a VM is started, watched and placed")
    .description('set how a VM is started, watched, placed and moved; the value "default" resets a rule')
    .argument("<name>")
    .option("--prio <number>", "higher is started first", wholeNumber(0, PRIO_MAXIMUM))
    .addOption(
      choiceOption(
        "--move <how>",
        "live; by a restart; or live and, if that fails, by a restart",
        VmMoveSchema.options,
      ),
    )
    .option(
      "--relocate-after <time>",
      "how long it waits for a lost host to return: 30s, 0, or default",
      relocateAfter,
    );
  const flags = RULES.map(([key, value, description]) => {
    const option = new Option(`${flagOf(key)} <${value}>`, description);
    if (value.endsWith("..."))
      option.argParser((text, before: string | undefined) =>
        before === undefined ? text : `${before},${text}`,
      );
    policy.addOption(option);
    return { key, name: option.attributeName() };
  });
  policy.option("--clear-rules", "reset the rules from --after to --failback that are not given");
  policy.option("--dry-run", "show whether anything would be changed, and change nothing");
  setAction(policy, (options) => {
    const {
      prio,
      move,
      relocateAfter: wait,
      clearRules: clears = false,
      dryRun = false,
    } = policy.opts<{
      prio?: number;
      move?: VmMove;
      relocateAfter?: number | "default";
      clearRules?: boolean;
      dryRun?: boolean;
    }>();
    const policies = {
      ...(prio === undefined ? {} : { prio }),
      ...(move === undefined ? {} : { move }),
      ...(wait === undefined ? {} : { relocateAfterMs: wait === "default" ? null : wait }),
    };
    const texts = policy.opts<Partial<Record<string, string>>>();
    const typed = Object.fromEntries(
      flags.filter(({ name }) => name in texts).map(({ key, name }) => [key, texts[name]]),
    );
    const name = policy.args[0] ?? "";
    if (clears || Object.keys({ ...policies, ...typed }).length > 0)
      return setPolicy(options, name, { policies, typed, clears, dryRun }, output.hosts);
    throw new QuorateError(
      "USAGE",
      "Nothing to set was given, such as --prio, --move or --after.",
      "`quorate vm policy --help` lists the options, and `quorate vm show NAME` shows what is set.",
    );
  });
}

export function addGroups(program: Command, setAction: SetAction): void {
  const group = program.command("group").description("keep VMs together or apart");
  setAction(withNodeOptions(group.command("list").description("list the groups")), listGroups);
  const adding = withNodeOptions(group.command("add"), "act")
    .description("add a group, or make it strict or soft")
    .addArgument(new Argument("<placement>", "on different hosts, or on one").choices(["apart", "together"]))
    .argument("<vm...>")
    .option("--soft", "follow it where possible, but never keep a VM down");
  setAction(adding, (options) => {
    const [word, ...vms] = adding.args;
    const strict = adding.opts<{ soft?: boolean }>().soft !== true;
    return createGroup(options, vms, { placement: word === "apart" ? word : "together", strict });
  });
  const removing = withNodeOptions(group.command("remove"), "act")
    .description("remove the group of exactly these VMs")
    .argument("<vm...>");
  setAction(removing, (options) => deleteGroup(options, removing.args));
}
