import type { ReferenceKey } from "./types.ts";
import { BOOLEAN, TEXT } from "./types.ts";
import type { ValueType } from "../values/value-types.ts";

const DERIVED = "Every duration is derived from `token`.";
const NO_RING = "There is no rotating token here: each node sends its own heartbeats.";
const ENCRYPTED = "Heartbeats are always encrypted and authenticated (AES-256-GCM) with the cluster key.";
const ALL_RINGS = "Heartbeats go out on every ring at the same time.";
const NO_KNET = "Rings are plain UDP; a heartbeat fits into one small datagram.";
const RESOLVED = "Addresses are written as such, or looked up in /etc/hosts.";

/** Ignored keys accept any text, because a value without effect cannot be wrong. */
function ignored(section: string, keys: readonly string[], description: string): ReferenceKey[] {
  return keys.map((key) => ({ section, key, type: TEXT, use: "ignored", description }));
}

/** The corosync keys that Quorate preserves but does not act on. Each row's description says why. */
export const IGNORED_KEYS: readonly ReferenceKey[] = [
  ...ignored("", ["compatibility"], "Told corosync 1 to speak to older releases."),
  ...ignored(
    "totem",
    ["version"],
    "Version of the file's format; corosync needs `version: 2` to read the file.",
  ),
  ...ignored(
    "totem",
    ["token_retransmit", "hold", "join", "send_join", "consensus", "merge", "downcheck", "max_network_delay"],
    DERIVED,
  ),
  ...ignored("totem", ["token_coefficient"], "T is `token` itself, for any number of nodes."),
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
  ...ignored("totem", ["keyfile"], "The cluster key has its own place; see `quorate init`."),
  ...ignored(
    "totem",
    ["key"],
    "The cluster key has its own file. A key in this file can be read by anyone who reads the file: better delete it.",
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
  ...ignored("totem", ["cluster_uuid"], "Tells pcs one cluster from another; `cluster_name` does that here."),
  ...ignored("totem", ["ip_version"], RESOLVED),
  ...ignored("totem", ["ip_dscp"], "Heartbeats are not marked."),
  ...ignored("totem", ["clear_node_high_bit"], "Node ids are written, not derived."),
  ...ignored(
    "totem",
    ["nodeid"],
    "The local node's id is given to `quorate node run`, not to a file that all nodes share.",
  ),
  ...ignored(
    "totem",
    ["block_unlisted_ips"],
    "What doesn't carry the cluster key, or comes from an unlisted node, is always dropped.",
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
  ...ignored(
    "quorum",
    ["provider"],
    "There is one way to calculate the quorum, that of corosync_votequorum; it is always on.",
  ),
  ...ignored("quorum", ["leaving_timeout", "cancel_wait_for_all"], "Belongs to what is not honoured."),
  ...ignored("resources", ["watchdog_timeout"], "Belongs to watchdog_device."),
  ...ignored("quorum", ["last_man_standing_window"], "Belongs to last_man_standing."),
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
    description: "No quorum after a cold start until all nodes were seen at once.",
    tradeOff:
      "Harmless to ignore: a quorum here is always a majority of all votes, and a VM starts only when every other node has answered that it does not run it, or is fenced. `machines.boot_grace` says how long hosts are waited for after a cold start.",
  },
  {
    section: "quorum",
    key: "last_man_standing",
    type: SWITCH,
    use: "notHonoured",
    defaultDescription: "off",
    description: "Lowers the expected votes as nodes die one after the other.",
    tradeOff:
      "Harmless to ignore: stricter. If it were lowered automatically, the newest configuration would soon be only on the last few nodes, and the others could not go on without them. `quorate node remove` takes a node that stays away off the list.",
  },
  {
    section: "quorum",
    key: "allow_downscale",
    type: SWITCH,
    use: "notHonoured",
    defaultDescription: "off",
    description: "Lowers the expected votes when nodes leave in an orderly way.",
    tradeOff: "Harmless to ignore: stricter.",
  },
  {
    section: "quorum",
    key: "expected_votes_tracking",
    type: SWITCH,
    use: "notHonoured",
    defaultDescription: "off",
    description: "Keeps the highest number of expected votes ever seen.",
    tradeOff:
      "Harmless to ignore: votes change only by a committed configuration, which needs the old quorum too.",
  },
  {
    section: "resources",
    key: "watchdog_device",
    type: TEXT,
    use: "notHonoured",
    defaultDescription: "off",
    description: "Watchdog that corosync feeds.",
    tradeOff: "Harmless to ignore here: which watchdog is in force, if any, is in `quorate status`.",
  },
];
