import { VM_RULE_LIST, type VmRule } from "@quorate/contracts";
import type { DurationType } from "../values/durations.ts";
import { BOOLEAN, type ReferenceKey } from "./types.ts";

const DAY_MS = 86_400_000;
const WAIT: DurationType = { kind: "duration", minimum: 0, maximum: DAY_MS, secondsBelow: 1000 };

/** Keys for guest health, start order, placement and rebalancing. They need the feature `vm-rules` on every host. */
export const VM_RULE_KEYS: readonly ReferenceKey[] = [
  {
    section: "machines",
    key: "starts_per_node",
    type: { kind: "integer", minimum: 1, maximum: 10_000 },
    use: "honoured",
    defaultDescription: "no limit",
    description:
      "How many VMs may boot at once on one host. The others wait their turn, highest priority first.",
    tradeOff: "With fewer, important VMs are ready sooner after a failover, and the last ones later.",
  },
  {
    section: "machines",
    key: "ready_after",
    type: WAIT,
    use: "honoured",
    default: "0",
    description:
      "How long after its start a guest without a probe counts as ready, for `after` and `starts_per_node`.",
  },
  {
    section: "machines",
    key: "rebalance",
    type: { kind: "word", words: ["off", "automatic"] },
    use: "honoured",
    default: "off",
    description: "Whether the master live-migrates VMs by itself to even out the hosts.",
  },
  {
    section: "machines",
    key: "rebalance_threshold",
    type: { kind: "integer", minimum: 1, maximum: 100 },
    use: "honoured",
    default: "20",
    description:
      "Automatic rebalancing acts when the loads of the fullest and the emptiest host differ by more percentage points than this.",
    tradeOff: "A lower value keeps the hosts more even, and causes more live migrations.",
  },
  {
    section: "machines",
    key: "rebalance_cooldown",
    type: WAIT,
    use: "honoured",
    default: "600000",
    description: "How long automatic rebalancing waits after a migration, a failover or a host's return.",
    tradeOff: "With a shorter wait, VMs may be migrated to a host that is about to fail again.",
  },
  {
    section: "machines.group",
    key: "strict",
    type: BOOLEAN,
    use: "honoured",
    default: "yes",
    description: "With `no`, the group is soft: it is followed where possible, but never keeps a VM down.",
  },
  {
    section: "machines.vm",
    key: "name",
    type: { kind: "vm" },
    use: "honoured",
    defaultDescription: "required",
    description: "The VM's name. If no such VM exists yet, the rules apply once it is defined.",
  },
  ...VM_RULE_LIST.map(referenceOf),
];

function referenceOf(rule: VmRule): ReferenceKey {
  const { key, type, description, tradeOff } = rule;
  const row = { section: "machines.vm", key, type, use: "honoured", description } as const;
  return { ...row, ...defaultOf(rule), ...(tradeOff === undefined ? {} : { tradeOff }) };
}

function defaultOf({ default: value, defaultDescription }: VmRule) {
  if (defaultDescription !== undefined || value === undefined)
    return { defaultDescription: defaultDescription ?? "none" };
  if (typeof value === "boolean") return { default: value ? "yes" : "no" };
  return { default: String(value) };
}
