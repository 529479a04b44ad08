import type { ReferenceKey } from "./types.ts";
import { BOOLEAN, TEXT } from "./types.ts";

/**
 * Matches key names that suggest a secret. Secrets are rejected, because the file is copied to all nodes, stored and
 * displayed.
 */
export const SECRET_KEY = /^(?!.*_(script|file)$).*(passw|secret|token|community|api_?key)/i;

/**
 * The keys of the `fencing` section. Keys in `device` that Quorate does not know are passed to the fence agent
 * unchanged.
 */
export const FENCING_KEYS: readonly ReferenceKey[] = [
  {
    section: "fencing",
    key: "head_start",
    type: { kind: "duration", minimum: 0, maximum: 600_000, secondsBelow: 100 },
    use: "honoured",
    default: "5000",
    description:
      "With `quorum.two_node`: how much longer than the master the other host waits before it has the master switched off. Both may be alive and only be cut off from each other.",
    tradeOff:
      "Shorter than a device needs to switch off, both hosts may be switched off; longer, the death of a master whose power stays on is waited out for longer.",
  },
  {
    section: "fencing.watchdog",
    key: "device",
    type: { kind: "path" },
    use: "honoured",
    default: "/dev/watchdog",
    description:
      "The watchdog's character device, the same on every host. Active only while the host runs a VM that the gates do not hold and that is not on a local disk; no other program may use it.",
    formula:
      "Fed five times in `timeout` while the host has a lease. After that it resets the host, and such a VM is started elsewhere automatically, `token` + 3 x `timeout` after the host was fenced. With `iTCO_wdt` or `wdat_wdt` it is 6 x `timeout`.",
    tradeOff:
      "A host that is merely cut off for longer than `timeout` is reset, with everything that runs on it. A host without the device starts such VMs all the same; if it falls silent, they wait until somebody confirms that it is off.",
  },
  {
    section: "fencing.watchdog",
    key: "timeout",
    type: { kind: "duration", minimum: 5000, maximum: 300_000, secondsBelow: 5000 },
    use: "honoured",
    default: "10000",
    description: "Unfed for so long, it resets the host. Whole seconds, and three tokens at the least.",
    tradeOff:
      "Shorter, VMs start elsewhere sooner, and a short outage, a restart of Quorate or a busy host is a reset; longer, later.",
  },
  {
    section: "fencing.watchdog",
    key: "softdog",
    type: BOOLEAN,
    use: "honoured",
    default: "no",
    description:
      "`yes`: accept the kernel's software watchdog (softdog) if the board has none. It fails together with the kernel.",
  },
  {
    section: "fencing.device",
    key: "node",
    type: { kind: "integer", minimum: 1, maximum: 0xffff_ffff },
    use: "honoured",
    defaultDescription: "none: needed in each section",
    description: "The node whose host the device switches off, by its id. One device for each node at most.",
    tradeOff: "A host with two supplies needs an agent that switches both, as a management board does.",
  },
  {
    section: "fencing.device",
    key: "agent",
    type: {
      kind: "pattern",
      name: "a fence agent",
      pattern: /^(fence_[A-Za-z0-9_]{1,60}|(?!.*\/\.\.?(\/|$))\/[^\s]+)$/,
      rule: "its name, as fence_ipmilan, or an absolute path",
    },
    use: "honoured",
    defaultDescription: "none: needed in each section",
    description:
      "The program that switches the host off, of Debian's fence-agents or one that speaks as they do: `key=value` lines on its input; `action=status` ends with 0 for on and 2 for off. Every node that may become master needs it.",
    formula:
      "The master runs it, and only for a host that has dropped out of the cluster, is fenced and silent, while a VM that the gates do not hold waits for it: `status`, then `off`, then `status` until it says off.",
    tradeOff: "The host stays off until somebody switches it on.",
  },
  {
    section: "fencing.device",
    key: "timeout",
    type: { kind: "duration", minimum: 100, maximum: 600_000, secondsBelow: 1000 },
    use: "honoured",
    default: "30000",
    description:
      "How long one call of the agent may take before it is killed, and how long `off` may take to show in `status`.",
    tradeOff:
      "Shorter than the agent really needs, it never succeeds; longer, a device that hangs is noticed later.",
  },
  {
    section: "fencing.device",
    key: "secrets_file",
    type: { kind: "path" },
    use: "honoured",
    defaultDescription: "none",
    description:
      "A file with more of the agent's parameters, one `key=value` on a line: what must not be in this configuration, which is copied to all nodes and kept. Read anew for each call; root's, mode 0600, the same path on every node that may become master.",
  },
  {
    section: "fencing.device",
    key: "the agent's own",
    family: /^(?!(?:node|agent|timeout|secrets_file|action)$)[a-z][a-z0-9_-]{0,63}$/,
    type: TEXT,
    use: "honoured",
    defaultDescription: "none",
    description:
      "Every other key is the agent's parameter of that name (`ip`, `username`, `plug`, `lanplus`, `password_script` …; see its manual page). `action` cannot be set, and a password in this file is refused.",
  },
];
