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
      "With `quorum.two_node`, both hosts may be alive and try to switch each other off. The master goes first, and the other host waits this much longer.",
    tradeOff:
      "Set it above the time that a device takes to switch a host off, or both may be switched off. A longer time delays the takeover from a master that hangs.",
  },
  {
    section: "fencing.watchdog",
    key: "device",
    type: { kind: "path" },
    use: "honoured",
    default: "/dev/watchdog",
    description:
      "The watchdog's device, with the same path on every host. No other program may use it. It is armed only while the host runs a VM that the gates do not cover and that has no local disk. Quorate feeds it five times per `timeout` while the host has a lease.",
    tradeOff:
      "An armed host that is cut off for longer than `timeout` is reset, with everything on it. A host without the device still starts such VMs, but they then fail over only after `quorate node confirm-off`.",
  },
  {
    section: "fencing.watchdog",
    key: "timeout",
    type: { kind: "duration", minimum: 5000, maximum: 300_000, secondsBelow: 5000 },
    use: "honoured",
    default: "10000",
    description:
      "The watchdog resets the host when it has not been fed for this long. Give whole seconds, and at least three tokens. A VM that relies on it is started elsewhere one token and three timeouts after its host was fenced, or six timeouts with `iTCO_wdt` or `wdat_wdt`.",
    tradeOff:
      "A shorter timeout speeds up that failover, but a brief outage, a restart of Quorate or a busy host may then cause a reset.",
  },
  {
    section: "fencing.watchdog",
    key: "softdog",
    type: BOOLEAN,
    use: "honoured",
    default: "no",
    description: "Whether the kernel's software watchdog is accepted on a board that has no other.",
    tradeOff: "It does not reset a host whose kernel hangs.",
  },
  {
    section: "fencing.device",
    key: "node",
    type: { kind: "integer", minimum: 1, maximum: 0xffff_ffff },
    use: "honoured",
    defaultDescription: "required",
    description: "The id of the node that this device switches off. A node can have only one device.",
    tradeOff: "If the host has two power supplies, the agent must switch both off, as a BMC does.",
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
    defaultDescription: "required",
    description:
      "The program that switches the host off, which every host that can become master needs. It is one of Debian's fence-agents, or has their interface: it reads `key=value` lines, and for `action=status` it exits with 0 for on and 2 for off.",
    tradeOff:
      "The master runs `status`, then `off`, then `status` until the host is off. It does so only for a silent, fenced host, and only while a VM that the gates do not cover waits for that host. The host stays off until you switch it on.",
  },
  {
    section: "fencing.device",
    key: "timeout",
    type: { kind: "duration", minimum: 100, maximum: 600_000, secondsBelow: 1000 },
    use: "honoured",
    default: "30000",
    description:
      "How long one call of the agent may take before it is killed, and how long the host may take to go off.",
    tradeOff:
      "Set it above the time that the agent needs, or fencing never succeeds. With a longer time, a device that hangs is noticed later.",
  },
  {
    section: "fencing.device",
    key: "secrets_file",
    type: { kind: "path" },
    use: "honoured",
    defaultDescription: "none",
    description:
      "A file with the agent's secret parameters, one `key=value` on each line. It must belong to root, have mode 0600, and exist on every host that can become master. It is read for each call.",
  },
  {
    section: "fencing.device",
    key: "the agent's own",
    family: /^(?!(?:node|agent|timeout|secrets_file|action)$)[a-z][a-z0-9_-]{0,63}$/,
    type: TEXT,
    use: "honoured",
    defaultDescription: "none",
    description:
      "Every other key is passed to the agent, such as `ip`, `username`, `plug`, `lanplus` or `password_script`; see the agent's manual page. You cannot set `action`. Passwords are refused here, because the configuration is copied to all nodes and kept.",
  },
];
