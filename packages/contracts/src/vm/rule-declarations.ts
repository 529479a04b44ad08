/**
 * Every per-VM setting in the configuration (a "rule"), declared once. To add one, add an entry to `VM_RULES`, run
 * `node deploy/checks/generated.ts --write`, and read it with `rulesOf` and `VM_RULE_DEFAULTS` where it takes effect.
 * Its key, validation, flag, API field, console field, row in `vm show`, Ansible option and reference follow (ADR 74).
 *
 * The previous release ignores a key that it does not know. If that is unsafe, the rule must wait for the feature
 * switch in `features.ts`. The console's page bundles this file, so it imports nothing.
 */

export type VmRuleType =
  | { readonly kind: "boolean" }
  | { readonly kind: "integer"; readonly minimum: number; readonly maximum: number }
  /** In milliseconds. A bare number below `secondsBelow` was probably meant as seconds. */
  | {
      readonly kind: "duration";
      readonly minimum: number;
      readonly maximum: number;
      readonly secondsBelow: number;
    }
  | { readonly kind: "word"; readonly words: readonly string[] }
  | { readonly kind: "probe" }
  | { readonly kind: "vms" }
  | { readonly kind: "nodes"; readonly isOrdered: boolean };

export interface VmRuleDeclaration {
  /** The key in the section `machines.vm`, in the API and in Ansible. With `-` for `_`, it is the flag. */
  readonly key: string;
  readonly type: VmRuleType;
  /** An absent rule stays absent in `VmRules`. The code that acts on it finds this value in `VM_RULE_DEFAULTS`. */
  readonly default?: boolean | number | string;
  /** For the reference, if there is no `default` or it does not always apply. */
  readonly defaultDescription?: string;
  /** The key of a rule without which this one has no effect. Setting it alone gives a warning. */
  readonly needs?: string;
  /** For the reference, the API and Ansible. */
  readonly description: string;
  /** For the reference: what another value costs. */
  readonly tradeOff?: string;
  /** For `quorate vm policy --help`. */
  readonly help: string;
  /** Its name in `quorate vm show`, if that is not the key with blanks. */
  readonly row?: string;
  /** Its name in the console. */
  readonly label: string;
  /** Its field in the console's form, or false for none. */
  readonly form?:
    | false
    | {
        /** What the field shows while it is empty. */
        readonly example?: string;
        /** The text of each word, if the word itself does not do. */
        readonly choices?: Readonly<Record<string, string>>;
      };
}

const DURATION = { kind: "duration", minimum: 0, maximum: 86_400_000, secondsBelow: 1000 } as const;
const MAX_RESTARTS = 3;

/** By the name of the field in `VmRules` and in `--json`, in the order in which they are shown. */
export const VM_RULES = {
  after: {
    key: "after",
    type: { kind: "vms" },
    defaultDescription: "none",
    description:
      "The VMs that must be ready before this one starts, and that are shut down after it. A VM that is unknown or was stopped on purpose is not waited for.",
    help: "start it when these VMs are ready; or none",
    label: "Starts after",
    form: { example: "no other VM" },
  },
  afterTimeoutMs: {
    key: "after_timeout",
    type: DURATION,
    default: 300_000,
    needs: "after",
    description: "How long the VM waits for those in `after`. Then it starts anyway.",
    help: "how long it waits for them at most",
    label: "Waits at most",
    form: false,
  },
  probe: {
    key: "probe",
    type: { kind: "probe" },
    defaultDescription: "none",
    description:
      "How the VM's host checks that the guest works: a TCP port accepts a connection, a URL answers with a status from 200 to 399, or the QEMU guest agent answers. A failed probe restarts the guest only with `on_failure: restart`.",
    tradeOff: "The configuration is shared and shown, so a URL must not contain a secret.",
    help: "tcp://HOST:PORT, an http(s) URL, agent, or none",
    label: "Probe",
    form: { example: "tcp://HOST:PORT, a URL or agent" },
  },
  probeGraceMs: {
    key: "probe_grace",
    type: DURATION,
    default: 300_000,
    needs: "probe",
    description: "How long the guest may take from its start or reboot until its probe passes.",
    tradeOff: "Set it above the guest's slowest boot, including a check of its disks.",
    help: "how long it may boot until its probe passes",
    label: "May boot for",
    form: false,
  },
  probeTimeoutMs: {
    key: "probe_timeout",
    type: { ...DURATION, minimum: 1000 },
    default: 60_000,
    needs: "probe",
    description: "How long the probe must fail without a break before the guest counts as failed.",
    tradeOff: "With a shorter time, the restart of a service inside the guest may count as a failure.",
    help: "how long its probe may fail",
    label: "May fail for",
    form: false,
  },
  readyAfterMs: {
    key: "ready_after",
    type: DURATION,
    defaultDescription: "`machines.ready_after`",
    description: "How long after its start the guest counts as ready. Only for a VM without a probe.",
    help: "when it counts as ready, if it has no probe",
    label: "Ready after",
    form: false,
  },
  onFailure: {
    key: "on_failure",
    type: { kind: "word", words: ["report", "restart"] },
    default: "report",
    description: "What happens to a guest that has panicked, tripped its watchdog or failed its probe.",
    help: "report or restart a guest that has failed",
    label: "If its guest fails",
    form: { choices: { report: "report it", restart: "restart it" } },
  },
  maxRestarts: {
    key: "max_restarts",
    type: { kind: "integer", minimum: 0, maximum: 1000 },
    default: MAX_RESTARTS,
    defaultDescription: `${MAX_RESTARTS} with \`on_failure: restart\`, otherwise no limit`,
    description: "How often within an hour the VM is restarted after a failure.",
    help: "the most restarts in an hour",
    row: "restarts",
    label: "Restarts",
    form: false,
  },
  onShutdown: {
    key: "on_shutdown",
    type: { kind: "word", words: ["restart", "stay-off"] },
    default: "restart",
    description:
      "What happens to a guest that shuts itself down. With `libvirt_tools: follow` the default is `stay-off`.",
    help: "restart or stay-off, if it shuts itself down",
    label: "If it shuts down",
    form: { choices: { restart: "start it again", "stay-off": "leave it off" } },
  },
  shutdownGraceMs: {
    key: "shutdown_grace",
    type: { ...DURATION, secondsBelow: 2000 },
    defaultDescription: "`machines.shutdown_grace`",
    description: "How long the guest may take to shut down before it is forced off.",
    tradeOff: "A guest that is forced off loses what it has not written yet.",
    help: "force it off if its shutdown takes longer",
    label: "Forced off after",
    form: false,
  },
  hosts: {
    key: "hosts",
    type: { kind: "nodes", isOrdered: false },
    defaultDescription: "all",
    description: "The only hosts on which the VM may run.",
    tradeOff: "If none of them can take it, the VM stays down.",
    help: "run it only on these hosts; none lifts the limit",
    row: "only on",
    label: "May run on",
    form: { example: "any host" },
  },
  prefer: {
    key: "prefer",
    type: { kind: "nodes", isOrdered: true },
    defaultDescription: "none",
    description: "The hosts that the VM prefers, the best first.",
    help: "the hosts that it prefers, the best first; or none",
    row: "prefers",
    label: "Prefers",
    form: { example: "no host" },
  },
  failback: {
    key: "failback",
    type: { kind: "boolean" },
    default: false,
    description:
      "Whether the VM is live-migrated to a host in `prefer` once that host has been healthy for a minute.",
    help: "return it to a preferred host that is back",
    label: "Returns there",
  },
  leaveNetwork: {
    key: "leave_network",
    type: { kind: "boolean" },
    default: false,
    defaultDescription: "no; yes for a VM that was defined while a host ran 1.1.0",
    description:
      "Whether a VM on a NAT, routed or isolated libvirt network may run on other hosts. Without this it is neither moved nor restarted elsewhere.",
    tradeOff:
      "Another host's network of that name is a different network. The guest loses its connections there, and the VMs that stay behind.",
    help: "let it leave its host's NAT or isolated network",
    label: "May leave its host's network",
  },
} as const satisfies Record<string, VmRuleDeclaration>;
