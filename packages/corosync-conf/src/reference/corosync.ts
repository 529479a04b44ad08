import type { ReferenceKey } from "./types.ts";
import { BOOLEAN, TEXT } from "./types.ts";
import type { ValueType } from "../values/value-types.ts";

const DERIVED = "Every duration is derived from `token`.";
const NO_RING = "No token is passed around, because each node sends its own heartbeats.";
const ENCRYPTED = "Heartbeats are always encrypted and authenticated (AES-256-GCM) with the cluster key.";
const ALL_RINGS = "Heartbeats go out on every ring at the same time.";
const NO_KNET = "Rings are plain UDP; a heartbeat fits into one small datagram.";
const RESOLVED = "The address family follows from each address, or from /etc/hosts.";

/** Ignored keys accept any text, because a value without effect cannot be wrong. */
function ignored(section: string, keys: readonly string[], description: string): ReferenceKey[] {
  return keys.map((key) => ({ section, key, type: TEXT, use: "ignored", description }));
}

/** The corosync keys that Quorate preserves but does not act on. Each row's description says why. */
export const IGNORED_KEYS: readonly ReferenceKey[] = [
  ...ignored("", ["compatibility"], "It made corosync 1 compatible with its own older releases."),
  ...ignored("totem", ["version"], "Only corosync needs `version: 2` to read the file."),
  ...ignored(
    "totem",
    ["token_retransmit", "hold", "join", "send_join", "consensus", "merge", "downcheck", "max_network_delay"],
    DERIVED,
  ),
  ...ignored("totem", ["token_coefficient"], "The token does not grow with the number of nodes."),
  ...ignored("totem", ["token_warning"], DERIVED),
  ...ignored(
    "totem",
    [
      "token_retransmits_before_loss_const",
      "fail_recv_const",
      "seqno_unchanged_const",
      "heartbeat_failures_allowed",
      "window_size",
      "max_messages",
      "miss_count_const",
      "threads",
    ],
    NO_RING,
  ),
  ...ignored("totem", ["cancel_token_hold_on_retransmit", "vsftype"], NO_RING),
  ...ignored("totem", ["secauth"], ENCRYPTED),
  ...ignored("totem", ["crypto_type", "crypto_cipher", "crypto_hash", "crypto_model"], ENCRYPTED),
  ...ignored(
    "totem",
    ["keyfile"],
    "The cluster key is in the keys directory, where `quorate init` creates it.",
  ),
  ...ignored(
    "totem",
    ["key"],
    "The cluster key has its own file. Delete this key, because anyone who can read the configuration sees it.",
  ),
  ...ignored("totem", ["rrp_mode", "link_mode"], ALL_RINGS),
  ...ignored(
    "totem",
    [
      "rrp_problem_count_timeout",
      "rrp_problem_count_threshold",
      "rrp_problem_count_mcast_threshold",
      "rrp_token_expired_timeout",
      "rrp_autorecovery_check_timeout",
    ],
    ALL_RINGS,
  ),
  ...ignored("totem", ["netmtu", "knet_mtu", "knet_pmtud_interval"], NO_KNET),
  ...ignored("totem", ["knet_compression_model"], NO_KNET),
  ...ignored("totem", ["knet_compression_threshold", "knet_compression_level"], NO_KNET),
  ...ignored("totem", ["cluster_uuid"], "Clusters are told apart by `cluster_name`."),
  ...ignored("totem", ["ip_version"], RESOLVED),
  ...ignored("totem", ["ip_dscp"], "Heartbeats are not marked."),
  ...ignored("totem", ["clear_node_high_bit"], "Every node in the node list has an explicit id."),
  ...ignored(
    "totem",
    ["nodeid"],
    "All nodes share this file, so each gets its own id as an option of `quorate node run`.",
  ),
  ...ignored(
    "totem",
    ["block_unlisted_ips"],
    "Packets without a valid key, or from an unlisted node, are always dropped.",
  ),
  ...ignored(
    "totem.interface",
    [
      "knet_link_priority",
      "knet_ping_interval",
      "knet_ping_timeout",
      "knet_ping_precision",
      "knet_pong_count",
    ],
    NO_KNET,
  ),
  ...ignored("totem.interface", ["knet_transport"], NO_KNET),
  ...ignored(
    "totem.interface",
    ["broadcast"],
    "Heartbeats are never broadcast; without `mcastaddr` they go to each node by unicast.",
  ),
  ...ignored("quorum", ["provider"], "Votes are always counted, as by corosync_votequorum."),
  ...ignored(
    "quorum",
    ["leaving_timeout", "cancel_wait_for_all"],
    "It tunes a feature of corosync that Quorate lacks.",
  ),
  ...ignored("resources", ["watchdog_timeout"], "It tunes `watchdog_device`, which Quorate does not use."),
  ...ignored("quorum", ["last_man_standing_window"], "It tunes `last_man_standing`, which Quorate lacks."),
];

const SWITCH: ValueType = BOOLEAN;

/**
 * The corosync features that Quorate deliberately lacks. `reportNotHonoured` decides when ignoring one is dangerous.
 */
export const NOT_HONOURED_KEYS: readonly ReferenceKey[] = [
  {
    section: "quorum",
    key: "wait_for_all",
    type: SWITCH,
    use: "notHonoured",
    defaultDescription: "off; always on where `two_node` is honoured",
    description: "After a cold start, there is no quorum until all nodes have been seen at once.",
    tradeOff:
      "Harmless. A quorum is always a majority of all votes, and a VM starts only when every other node has denied running it, or is fenced. `machines.boot_grace` sets the wait for missing hosts after a cold start.",
  },
  {
    section: "quorum",
    key: "last_man_standing",
    type: SWITCH,
    use: "notHonoured",
    defaultDescription: "off",
    description: "Lowers the expected votes as nodes fail one after the other.",
    tradeOff:
      "Harmless, because Quorate is stricter. With fewer votes, only the last few nodes would have the newest configuration, and the others could not go on without them. Use `quorate node remove` for a node that stays away.",
  },
  {
    section: "quorum",
    key: "allow_downscale",
    type: SWITCH,
    use: "notHonoured",
    defaultDescription: "off",
    description: "Lowers the expected votes when nodes leave cleanly.",
    tradeOff: "Harmless, because Quorate is stricter.",
  },
  {
    section: "quorum",
    key: "expected_votes_tracking",
    type: SWITCH,
    use: "notHonoured",
    defaultDescription: "off",
    description: "Keeps the highest number of expected votes ever seen.",
    tradeOff: "Harmless. Votes change only with the configuration, and the old quorum has to agree to that.",
  },
  {
    section: "resources",
    key: "watchdog_device",
    type: TEXT,
    use: "notHonoured",
    defaultDescription: "off",
    description: "Names the watchdog that corosync feeds.",
    tradeOff: "Harmless. Quorate's own watchdog is set in `fencing.watchdog`.",
  },
];
