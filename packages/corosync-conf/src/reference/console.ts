import { CONSOLE_ROLES } from "@quorate/contracts";
import type { ReferenceKey } from "./types.ts";

function tokenKeys(section: string, roles: readonly string[], aboutRoles: string): ReferenceKey[] {
  return [
    {
      section,
      key: "name",
      type: { kind: "name" },
      use: "honoured",
      defaultDescription: "required",
      description: "The token's name, which the audit trail records with each of its commands.",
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
      defaultDescription: "required",
      description:
        "The token's SHA-256, which `quorate token create` writes. The token itself is not stored.",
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
    defaultDescription: "0 with a `managed_service`; otherwise `ihttpd.port0`, or 7443",
    description:
      "The TCP port on which the master serves the console on each cluster address, with HTTPS and a login. With 0, the console is served only on each host's loopback address.",
  },
  ...tokenKeys(
    "console.token",
    ["viewer", "operator"],
    "A `viewer` may only look; an `operator` may change everything, like root.",
  ),
  ...tokenKeys(
    "console.limited_token",
    CONSOLE_ROLES,
    "`viewer` and `operator` are as in `console.token`. A `vm-operator` may start, stop, restart and move VMs, and use their screens.",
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
