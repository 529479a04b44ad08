import { describe, expect, it } from "vitest";
import {
  A,
  LOST,
  M,
  MASTER,
  Q,
  S,
  SLAVE,
  WON,
  link,
  peer,
  role,
  why,
  type JournalEntry,
} from "./journal-fixture.ts";

describe("quorate why names the cause", () => {
  const cases: Array<[what: string, entries: JournalEntry[], kind: string, facts: string[]]> = [
    [
      "the old master fell silent",
      [
        ...SLAVE,
        [60_500, M, "link-silent", "Node 2 on ring 0 is not heard.", link(2, 0)],
        [60_950, M, "silent", "Node 2 has been silent.", peer(2, "failed", { silentMs: 1000 })],
        ...WON,
      ],
      "peer-silent",
      ["10:01:01.021", "node 2", "10:00:59.950"],
    ],
    [
      "others still heard it",
      [
        ...SLAVE,
        [60_950, M, "silent", "Silent.", peer(2, "failed", { silentMs: 1000, heardBy: "8" })],
        ...WON,
      ],
      "peer-silent",
      ["node 2", "node 8"],
    ],
    [
      "the old master said goodbye",
      [
        ...SLAVE,
        [60_900, M, "goodbye", "Node 2 was stopped and has left the cluster.", peer(2, "left")],
        ...WON,
      ],
      "peer-left",
      ["node 2"],
    ],
    [
      "the old master handed over",
      [...SLAVE, [60_990, Q, "STANDING", "Standing.", { facts: { term: 2, releasedBy: 2 } }], ...WON],
      "handed-over",
      ["node 2"],
    ],
    [
      "the last other one was stopped by somebody",
      [
        ...MASTER,
        [1500, "journal", "HOST_WENT_DOWN", "This host went down."],
        [30_000, M, "silent", "Node 8 has been silent.", peer(8, "failed", { silentMs: 1000 })],
        [60_000, M, "goodbye", "Node 2 was stopped and has left the cluster.", peer(2, "left")],
        ...LOST,
      ],
      "peer-left",
      ["node 2"],
    ],
    [
      "the old master hears nobody",
      [...SLAVE, [60_900, M, "not-heard-by-peer", "One way.", peer(2, "one-way")], ...WON],
      "one-way",
      ["node 2", "node 4"],
    ],
    [
      "its loss is long ago",
      [...SLAVE, [40_000, M, "silent", "Silent.", peer(2, "failed", { silentMs: 1000 })], ...WON],
      "peer-silent",
      ["node 2"],
    ],
    [
      "this node was cut off",
      [
        ...MASTER,
        [60_950, M, "silent", "Silent.", peer(2, "failed", { silentMs: 1000 })],
        [60_960, M, "silent", "Silent.", peer(8, "failed", { silentMs: 1000 })],
        ...LOST,
      ],
      "cut-off",
      ["node 4", "10:00:59.960"],
    ],
    [
      "this node is not heard",
      [
        ...MASTER,
        [60_950, M, "not-heard-by-peer", "One way.", peer(2, "one-way")],
        [60_960, M, "not-heard-by-peer", "One way.", peer(8, "one-way")],
        ...LOST,
      ],
      "one-way",
      ["nodes 2 and 8"],
    ],
    [
      "no carrier",
      [
        ...MASTER,
        [60_500, A, "CARRIER", "The link of vmbr0 is down."],
        [60_500, A, "NO_CARRIER", "The network interface vmbr0 has no link."],
        [60_950, M, "silent", "Silent.", peer(2, "failed", { silentMs: 1000 })],
        [60_960, M, "silent", "Silent.", peer(8, "failed", { silentMs: 1000 })],
        ...LOST,
      ],
      "no-carrier",
      ["vmbr0", "10:01:00.500"],
    ],
    [
      "a master that others do not reach on the network of the address",
      [
        ...MASTER,
        [60_500, M, "network-parted", "On vmbr0 nodes 2 8 and node 4 do not reach each other."],
        [
          60_500,
          Q,
          "NOT_REACHED",
          "This master hands over to node 2: On vmbr0 nodes 2 8 reach each other, but not this node.",
        ],
        ...LOST,
      ],
      "not-reached",
      ["vmbr0"],
    ],
    [
      "no such interface",
      [
        ...SLAVE,
        [61_000, A, "CARRIER", "vmbr9: carrier missing."],
        [
          61_010,
          A,
          "INTERFACE_MISSING",
          "The network interface vmbr9 does not exist.",
          { event: "failover.ability_changed", old: "able", new: "unable" },
        ],
      ],
      "no-carrier",
      ["vmbr9", "CloudIpDev"],
    ],
    [
      "a stall that began after the decision is not its cause",
      [
        ...MASTER,
        [60_950, M, "silent", "Silent.", peer(2, "failed", { silentMs: 1000 })],
        [60_960, M, "silent", "Silent.", peer(8, "failed", { silentMs: 1000 })],
        ...LOST,
        [62_400, Q, "PROCESS_STARVED", "Starved.", { facts: { lateMs: 700 } }],
      ],
      "cut-off",
      ["10:00:59.960"],
    ],
    [
      "a process was killed after the cable had been plugged in again",
      [
        ...MASTER,
        [57_000, A, "CARRIER", "The link of vmbr0 is down."],
        [58_000, A, "CARRIER", "The link of vmbr0 is up."],
        ...LOST,
        [
          61_200,
          S,
          "process_exit",
          "quorum-evaluator ended.",
          { facts: { process: Q, how: "killed by SIGKILL" } },
        ],
      ],
      "process-killed",
      ["quorum-evaluator", "SIGKILL"],
    ],
    [
      "a cable that had been plugged in again, when nothing else explains it",
      [
        ...MASTER,
        [57_000, A, "CARRIER", "The link of vmbr0 is down."],
        [58_000, A, "CARRIER", "The link of vmbr0 is up."],
        ...LOST,
      ],
      "no-carrier",
      ["vmbr0", "10:00:57"],
    ],
    [
      "a process was killed seconds after an address was missing",
      [
        ...MASTER,
        [57_000, M, "ADDRESS_MISSING", "No address of this host fits ring 0."],
        ...LOST,
        [
          61_200,
          S,
          "process_exit",
          "quorum-evaluator ended.",
          { facts: { process: Q, how: "killed by SIGKILL" } },
        ],
      ],
      "process-killed",
      ["SIGKILL"],
    ],
    [
      "all processes were frozen, noticed after the fact",
      [
        ...MASTER,
        ...LOST,
        [61_050, M, "PROCESS_FROZEN", "Stopped.", { facts: { lateMs: 2000 } }],
        [61_060, Q, "PROCESS_FROZEN", "Stopped.", { facts: { lateMs: 1900 } }],
      ],
      "processes-frozen",
      ["2.0 s", "10:00:59.050"],
    ],
    [
      "the host was overloaded",
      [
        ...MASTER,
        ...LOST,
        [61_050, Q, "PROCESS_STARVED", "Starved.", { facts: { lateMs: 1200, cpuPressurePercent: 93.5 } }],
      ],
      "host-overloaded",
      ["1.2 s", "CPU 94 %"],
    ],
    [
      "it gave the role away for DISK_SLOW",
      [...MASTER, [58_000, Q, "DISK_SLOW", "The disk hangs."], ...LOST],
      "disk-slow",
      ["disk hangs"],
    ],
    [
      "it gave the role away for MEMORY_LOW",
      [...MASTER, [58_000, Q, "MEMORY_LOW", "The memory is used up."], ...LOST],
      "memory-low",
      ["memory is used up"],
    ],
    [
      "it gave the role away for CPU_SHORT",
      [...MASTER, [58_000, Q, "CPU_SHORT", "The CPU is taken."], ...LOST],
      "host-overloaded",
      ["CPU is taken"],
    ],
    [
      "it gave the role away for SERVICE_SLOW",
      [...MASTER, [58_000, A, "SERVICE_SLOW", "The start outlasts start_timeout."], ...LOST],
      "service-slow",
      ["start_timeout"],
    ],
    [
      "the kernel stalled",
      [...MASTER, [60_900, Q, "HOST_WAS_SUSPENDED", "Suspended.", { facts: { pauseMs: 7000 } }], ...LOST],
      "kernel-paused",
      ["7.0 s"],
    ],
    [
      "the disk refused",
      [
        ...MASTER,
        [60_500, Q, "DISK_REFUSED", "The disk refuses to store this node's votes: no space left."],
        ...LOST,
      ],
      "disk-refused",
      ["no space left"],
    ],
    [
      "nats-server killed and kept down",
      [
        ...MASTER,
        [
          59_500,
          S,
          "process_exit",
          "nats-server ended.",
          { facts: { process: "nats-server", how: "killed by SIGKILL" } },
        ],
        [59_600, Q, "BUS_AWAY", "The local NATS server does not answer."],
        ...LOST,
      ],
      "process-killed",
      ["nats-server", "SIGKILL", "10:00:59.500"],
    ],
    [
      "the bus is away and nobody says why",
      [...MASTER, [59_600, Q, "BUS_AWAY", "Away."], ...LOST],
      "bus-away",
      ["NATS"],
    ],
    [
      "the node was stopped in good order, its message server too",
      [
        ...MASTER,
        [59_500, S, "signal", "Node 4 is being stopped (SIGTERM).", { event: "node.node_stopped" }],
        [59_600, Q, "BUS_AWAY", "Away."],
        ...LOST,
      ],
      "operator",
      ["SIGTERM"],
    ],
    [
      "an operator moved it",
      [
        ...MASTER,
        [
          60_900,
          Q,
          "MOVE_ORDERED",
          "An operator requested a handover of the master role to node 2.",
          { event: "quorum.handover_started", old: 4, new: 2, facts: { node: 2, term: 1 } },
        ],
        [60_910, Q, "SLAVE", "In the view.", role("master", "slave", 1)],
      ],
      "operator",
      ["node 2"],
    ],
    [
      "an operator gave another node a higher priority",
      [
        ...MASTER,
        [60_800, "config-distributor", "operator_prio", "Node 2 got the priority 200 (anna on alpha: …)."],
        [60_900, Q, "PRIO_RAISED", "Node 2 was given a higher prio.", { facts: { node: 2 } }],
        [60_910, Q, "SLAVE", "In the view.", role("master", "slave", 1)],
      ],
      "operator",
      ["anna on alpha"],
    ],
    [
      "the ruleset was flushed",
      [
        ...MASTER,
        [
          61_000,
          A,
          "TABLES_LOST",
          "Another program changed Quorate's nftables rules: table ip quorate is missing.",
        ],
        [
          61_200,
          A,
          "REPAIRED",
          "Quorate's nftables rules had been removed and were reloaded, with the gate closed.",
          { event: "failover.repaired", old: "missing", new: "loaded" },
        ],
      ],
      "ruleset-flushed",
      ["table ip quorate"],
    ],
    [
      "a foreign computer",
      [
        ...MASTER,
        [
          61_000,
          A,
          "ADDRESS_IN_USE",
          "aa:bb claims 10.0.0.1, which this node holds.",
          { event: "failover.foreign_claim_seen", new: "aa:bb" },
        ],
      ],
      "foreign-claim",
      ["aa:bb", "10.0.0.1"],
    ],
    ["the cluster just started", MASTER, "started", ["10:00:00.000"]],
  ];
  for (const [what, entries, kind, facts] of cases) {
    it(what, () => {
      const explanation = why(entries);
      for (const fact of facts) expect(explanation?.sentence).toContain(fact);
      expect(explanation?.cause?.kind).toBe(kind);
      expect(explanation?.rule).toBeTypeOf("string");
    });
  }
});
