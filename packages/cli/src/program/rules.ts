import {
  PRIO_MAXIMUM,
  QuorateError,
  ruleFlag,
  VM_RULE_LIST,
  type VmMove,
  VmMoveSchema,
  type VmRuleType,
} from "@quorate/contracts";
import { Argument, type Command, Option } from "commander";
import { choiceOption, relocateAfter, wholeNumber } from "../argument-types.ts";
import { createGroup, deleteGroup, listGroups } from "../commands/rules/groups.ts";
import { setPolicy } from "../commands/rules/policy.ts";
import type { NamingOutput } from "../naming-output.ts";
import { type SetAction, withNodeOptions } from "./registration.ts";

/** What the help calls the value of a rule's flag. A flag that takes a list may be repeated. */
const VALUE_NAMES: Record<VmRuleType["kind"], string> = {
  boolean: "yes|no",
  integer: "number",
  duration: "time",
  word: "what",
  probe: "probe",
  vms: "vm,...",
  nodes: "node,...",
};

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
  const flags = VM_RULE_LIST.map(({ key, type, help }) => {
    const value = VALUE_NAMES[type.kind];
    const option = new Option(`${ruleFlag(key)} <${value}>`, help);
    if (value.endsWith("..."))
      option.argParser((text, before: string | undefined) =>
        before === undefined ? text : `${before},${text}`,
      );
    policy.addOption(option);
    return { key, flag: option.long, name: option.attributeName() };
  });
  policy.option(
    "--clear-rules",
    `reset the rules from ${flags[0]?.flag} to ${flags.at(-1)?.flag} that are not given`,
  );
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
      flags.filter(({ name }) => name in texts).map(({ key, name }) => [key, texts[name] ?? ""]),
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
