import { CONSOLE_ROLES } from "@quorate/contracts";
import type { ReferenceKey } from "./types.ts";

function tokenKeys(section: string, roles: readonly string[], aboutRoles: string): ReferenceKey[] {
  return [
    {
      section,
      key: "name",
      type: { kind: "name" },
      use: "honoured",
      defaultDescription: "none: needed in each section",
      description: "Whose token it is; the journal names that user with each command.",
    },
    {
      section,
      key: "role",
      type: { kind: "word", words: roles },
      use: "honoured",
      default: "viewer",
      description: aboutRoles,
    },
    {
      section,
      key: "fingerprint",
      type: { kind: "pattern", name: "a SHA-256", pattern: /^[0-9a-f]{64}$/, rule: "64 hexadecimal digits" },
      use: "honoured",
      defaultDescription: "none: needed in each section",
      description:
        "The token's SHA-256. Written by `quorate token create`; the token itself is stored nowhere.",
    },
  ];
}

/** The keys of the `console` section, which controls remote access. */
export const CONSOLE_KEYS: readonly ReferenceKey[] = [
  {
    section: "console",
    key: "port",
    type: { kind: "integer", minimum: 0, maximum: 65_535 },
    use: "honoured",
    defaultDescription: "with a `managed_service` 0; without one `port0` of `ihttpd`, or 7443",
    description:
      "TCP port on which the master serves the console on each cluster address, with HTTPS and a login. 0: only on the hosts' loopback addresses.",
  },
  ...tokenKeys(
    "console.token",
    ["viewer", "operator"],
    "A `viewer` may only look; an `operator` may change everything, like root.",
  ),
  ...tokenKeys(
    "console.limited_token",
    CONSOLE_ROLES,
    "As in `token`. A `vm-operator` may start, stop, restart and move VMs, and use their screens.",
  ),
  {
    section: "console.limited_token",
    key: "expires",
    type: { kind: "instant" },
    use: "honoured",
    defaultDescription: "never",
    description: "When the token and its logins end, by each host's clock.",
  },
];
