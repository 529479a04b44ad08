import { VM_RULE_DEFAULTS } from "@quorate/contracts";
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
    tradeOff: "Lower, the hosts are more even, at the cost of more live migrations.",
  },
  {
    section: "machines",
    key: "rebalance_cooldown",
    type: WAIT,
    use: "honoured",
    default: "600000",
    description: "How long automatic rebalancing waits after a migration, a failover or a host's return.",
    tradeOff: "Shorter, VMs may be migrated to a host that is about to fail again.",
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
    defaultDescription: "none: needed in each section",
    description: "The VM. If there is none of that name yet, the rules apply as soon as there is.",
  },
  {
    section: "machines.vm",
    key: "after",
    type: { kind: "vms" },
    use: "honoured",
    description:
      "The VMs that must be ready before this one starts, and that are shut down after it. A VM that is unknown or was stopped on purpose is not waited for.",
    defaultDescription: "none",
  },
  {
    section: "machines.vm",
    key: "after_timeout",
    type: WAIT,
    use: "honoured",
    default: String(VM_RULE_DEFAULTS.afterTimeoutMs),
    description: "How long the VM waits for those in `after`. Then it starts anyway.",
  },
  {
    section: "machines.vm",
    key: "probe",
    type: { kind: "probe" },
    use: "honoured",
    defaultDescription: "none",
    description:
      "How the VM's host checks that the guest works: a TCP port accepts a connection, a URL answers with a status from 200 to 399, or the QEMU guest agent answers. A failed probe restarts the guest only with `on_failure: restart`.",
    tradeOff: "The configuration is shared and shown, so a URL must not contain a secret.",
  },
  {
    section: "machines.vm",
    key: "probe_grace",
    type: WAIT,
    use: "honoured",
    default: String(VM_RULE_DEFAULTS.probeGraceMs),
    description: "How long the guest may take from its start or reboot until its probe passes.",
    tradeOff: "Shorter than its slowest boot, a guest that checks its disks counts as failed.",
  },
  {
    section: "machines.vm",
    key: "probe_timeout",
    type: { ...WAIT, minimum: 1000 },
    use: "honoured",
    default: String(VM_RULE_DEFAULTS.probeTimeoutMs),
    description: "How long the probe must fail without a break before the guest counts as failed.",
    tradeOff: "Shorter, the restart of a service inside the guest may count as a failure.",
  },
  {
    section: "machines.vm",
    key: "ready_after",
    type: WAIT,
    use: "honoured",
    defaultDescription: "`machines.ready_after`",
    description: "How long after its start the guest counts as ready. Only for a VM without a probe.",
  },
  {
    section: "machines.vm",
    key: "on_failure",
    type: { kind: "word", words: ["report", "restart"] },
    use: "honoured",
    default: "report",
    description: "What happens to a guest that has panicked, tripped its watchdog or failed its probe.",
  },
  {
    section: "machines.vm",
    key: "max_restarts",
    type: { kind: "integer", minimum: 0, maximum: 1000 },
    use: "honoured",
    defaultDescription: `${VM_RULE_DEFAULTS.maxRestarts} with \`on_failure: restart\`, otherwise no limit`,
    description: "How often within an hour the VM is restarted after a failure.",
  },
  {
    section: "machines.vm",
    key: "on_shutdown",
    type: { kind: "word", words: ["restart", "stay-off"] },
    use: "honoured",
    default: "restart",
    description: "What happens to a guest that shuts itself down.",
  },
  {
    section: "machines.vm",
    key: "hosts",
    type: { kind: "nodes" },
    use: "honoured",
    defaultDescription: "all",
    description: "The only hosts on which the VM may run.",
    tradeOff: "If none of them can take it, the VM stays down.",
  },
  {
    section: "machines.vm",
    key: "prefer",
    type: { kind: "nodes" },
    use: "honoured",
    defaultDescription: "none",
    description: "The hosts that the VM prefers, the best first.",
  },
  {
    section: "machines.vm",
    key: "failback",
    type: BOOLEAN,
    use: "honoured",
    default: "no",
    description:
      "Whether the VM is live-migrated to a host in `prefer` once that host has been healthy for a minute.",
  },
];
