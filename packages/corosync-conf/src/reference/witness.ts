import { PORT, type ReferenceKey } from "./types.ts";

/** The keys of the `witness` section, which adds the vote of a computer that is not a host. */
export const WITNESS_KEYS: readonly ReferenceKey[] = [
  {
    section: "witness",
    key: "address",
    type: { kind: "address" },
    use: "honoured",
    defaultDescription: "required",
    description:
      "The address at which the hosts reach the witness. The witness only replies, so the hosts need no open port for it.",
  },
  {
    section: "witness",
    key: "port",
    type: PORT,
    use: "honoured",
    default: "5409",
    description: "The witness's UDP port.",
  },
  {
    section: "witness",
    key: "nodeid",
    type: { kind: "integer", minimum: 1, maximum: 0xffff_ffff },
    use: "honoured",
    defaultDescription: "required",
    description: "The witness's id, which must differ from those of the hosts.",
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
    defaultDescription: "required",
    description:
      "The witness's public key. A cluster with a witness also needs a key for each host, which `quorate keys` shows.",
  },
];
