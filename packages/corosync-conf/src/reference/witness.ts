import { PORT, type ReferenceKey } from "./types.ts";

/** The keys of the `witness` section, which adds the vote of a computer that is not a host. */
export const WITNESS_KEYS: readonly ReferenceKey[] = [
  {
    section: "witness",
    key: "address",
    type: { kind: "address" },
    use: "honoured",
    defaultDescription: "none: needed",
    description:
      "Where the hosts reach the witness. It answers to the address and port that they send from, so they need no open port for it.",
  },
  {
    section: "witness",
    key: "port",
    type: PORT,
    use: "honoured",
    default: "5409",
    description: "Its UDP port.",
  },
  {
    section: "witness",
    key: "nodeid",
    type: { kind: "integer", minimum: 1, maximum: 0xffff_ffff },
    use: "honoured",
    defaultDescription: "none: needed",
    description: "A number that no host has.",
  },
  {
    section: "witness",
    key: "host_key",
    type: {
      kind: "pattern",
      name: "a witness's key",
      pattern: /^A[\w-]{43}$/,
      rule: "as `quorate-witness` prints it",
    },
    use: "honoured",
    defaultDescription: "none: needed",
    description:
      "Public half of its key. Each host needs its own key to talk to a witness: `quorate keys` shows them.",
  },
];
