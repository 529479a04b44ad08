/** Faults of cables, of the switch, and of other computers on the network. */
import { setTimeout as sleep } from "node:timers/promises";
import { inNamespaces, tryCommand } from "../../command.ts";
import { readStatus } from "../../cluster/converged.ts";
import { guestOfProcess, waitUntil } from "../../processes.ts";
import { bridgeOf, ipBatch } from "../../switch.ts";
import { type FaultDraft, onAll, onBoth, onMaster } from "../fault-builders.ts";
import { CHAOS_TOKEN_MS, type ExpectedCause, type Fault } from "../fault.ts";
import { GUESTS_KEEP_MEMORY, NO_OUTAGE } from "./host.ts";
import type { Injection } from "../injection.ts";
import { createOutsider, setUpRouter } from "../router.ts";

const CUT_MS = 4000;

/** A network fault that is healed after `durationMs`. */
function lasting(
  title: string,
  expectedCause: ExpectedCause,
  begin: (injection: Injection) => Promise<void>,
  durationMs = CUT_MS,
): FaultDraft {
  return {
    title,
    samplesPerLab: 4,
    expectedCause,
    inject: async (injection) => {
      await begin(injection);
      await injection.healAfter(durationMs);
    },
  };
}

const linkCut = lasting("link cut, no carrier", { asked: "struck", kind: /^no-carrier: / }, ({ lab, node }) =>
  lab.cut(node),
);

const partition = lasting("silent partition", { asked: "struck", kind: /^cut-off: / }, ({ lab, node }) =>
  lab.partition([node]),
);

function oneWay(title: string, asked: ExpectedCause["asked"], direction: "out" | "in"): FaultDraft {
  return lasting(`one-way cut: ${title}`, { asked, kind: /^one-way: / }, async ({ lab, node, others }) => {
    for (const other of others)
      await (direction === "out" ? lab.oneway(node, other) : lab.oneway(other, node));
  });
}

const ADDRESS_AWAY_MS = 8000;

/**
 * Only the network of the cluster address fails, on one host. The other nodes still hear that host on the second ring.
 */
function addressAway(
  title: string,
  limitMs: number,
  expectedCause: ExpectedCause,
  begin: (injection: Injection) => Promise<void>,
): FaultDraft {
  return {
    ...lasting(title, expectedCause, begin, ADDRESS_AWAY_MS),
    hosts: "two-rings",
    group: "address-away",
    targets: [{ value: "vip_gap_ms", limit: limitMs }, GUESTS_KEEP_MEMORY],
  };
}

const portSilent = addressAway(
  "port of the address silent, or without its VLAN",
  2 * CHAOS_TOKEN_MS,
  { asked: "struck", kind: /^not-reached: / },
  ({ lab, node }) => lab.partition([node], 0),
);

const carrierLost = addressAway(
  "carrier of the address lost",
  CHAOS_TOKEN_MS / 2,
  { asked: "struck", kind: /^(no-carrier|not-reached): / },
  ({ lab, node }) => lab.cut(node, 0),
);

/** No other host would do better, so the master stays. The storage has its own VLAN, which keeps working. */
const ringDead: FaultDraft = {
  title: "ring 0 dead between all hosts; the configuration is changed twice, and a VM live-migrated",
  hosts: "two-rings",
  targets: [{ value: "orders_failed", limit: 0 }, GUESTS_KEEP_MEMORY],
  expectedCause: null,
  inject: async (injection) => {
    const { bench, lab, node, others } = injection;
    const [slave = node] = others;
    const guests = injection.processes().flatMap((process) => guestOfProcess(process) ?? []);
    const moves = guests.slice(0, 1).map((guest) => ["vm", "move", guest, String(slave)]);
    injection.began();
    for (const id of bench.ids) await lab.leaveOnlyStorage(id);
    await sleep(CUT_MS);
    injection.values["orders_failed"] = 0;
    for (const args of [["disarm", "--for", "1m"], ["arm"], ...moves]) {
      const { code, stdout, stderr } = await lab.quorate(slave, args, 60_000);
      injection.details.push(`${args.join(" ")}: ${stdout}${stderr}`);
      if (code !== 0) injection.values["orders_failed"] += 1;
    }
    await lab.heal();
  },
};

const ROUTER_LIMIT_MS = 10_000;

const routerStaleCache: FaultDraft = {
  title: "a router that keeps its entries for four hours is cut off with the master for 8 s; IPv4 and IPv6",
  hosts: "dual-stack",
  samplesPerLab: 4,
  targets: [{ value: "router_back_ms", limit: ROUTER_LIMIT_MS }],
  expectedCause: { asked: "struck", kind: /^cut-off: / },
  inject: async (injection) => {
    const { bench, lab, node } = injection;
    await using outsider = await createOutsider(lab, "router");
    const router = await setUpRouter(lab, outsider.pid);
    const findsAll = () =>
      waitUntil(async () => (await router.reached()) === lab.record().vips.length, 2 * ROUTER_LIMIT_MS, 50);
    await router.plugInto(bridgeOf(0));
    if (!(await findsAll())) throw bench.error("the router does not reach the address before the fault");
    injection.began();
    await lab.partition([node]);
    await router.plugInto(lab.host(node).ports[0]?.bridge ?? "");
    await sleep(ADDRESS_AWAY_MS);
    if ((await router.reached()) > 0) throw bench.error("the router reaches the address across the split");
    await lab.heal();
    await router.plugInto(bridgeOf(0));
    injection.ended();
    await findsAll();
    injection.values["router_back_ms"] = Date.now() - injection.toMs;
  },
};

const LOSS_MS = 60_000;

function loss(percent: number): FaultDraft {
  return {
    title: `${percent} % loss on every host for 60 s`,
    n: 3,
    samplesPerLab: 12,
    group: "loss",
    targets: percent <= 30 ? [NO_OUTAGE] : [],
    expectedCause: null,
    inject: async (injection) => {
      for (const id of injection.bench.ids) await injection.lab.loss(id, percent);
      await injection.healAfter(LOSS_MS);
    },
  };
}

/** By this time every lease has expired and every node reports it. */
const ALL_SUSPENDED_AFTER_MS = 3000;

function switchDown(durationMs: number): FaultDraft {
  return {
    title: `switch down for everybody for ${durationMs / 1000} s`,
    n: durationMs > 30_000 ? 3 : 10,
    targets: [
      { value: "not_suspended", limit: 0 },
      { value: "processes_lost", limit: 0 },
      { value: "back_ms", limit: 2000 },
    ],
    expectedCause: { asked: "struck", kind: /^cut-off: / },
    inject: async (injection) => {
      const { lab, bench } = injection;
      const processes = () => JSON.stringify(lab.status().hosts.map(({ services }) => services));
      const before = processes();
      injection.began();
      await lab.setSwitch(false);
      await sleep(ALL_SUSPENDED_AFTER_MS);
      const statuses = await Promise.all(bench.ids.map((id) => readStatus(lab, id)));
      const roles = statuses.map((status) => status?.role ?? "silent");
      injection.details.push(`roles while the switch was down: ${roles.join(" ")}`);
      injection.values["not_suspended"] = roles.filter((role) => role !== "suspended").length;
      await injection.waitUntilElapsed(durationMs);
      await lab.setSwitch(true);
      injection.ended();
      injection.values["processes_lost"] = processes() === before ? 0 : 1;
    },
  };
}

const CLAIM_MS = 5000;

/** A computer outside the cluster configures the cluster address, announces it and answers for it. */
const foreignClaim: FaultDraft = {
  title: "a foreign computer claims the VIP for 5 s",
  expectedCause: { asked: "struck", kind: /^foreign-claim: / },
  inject: async (injection) => {
    const { lab } = injection;
    const [vip = ""] = lab.record().vips;
    await using outsider = await createOutsider(lab, "foreign");
    await ipBatch(lab.switchPid(), [
      `link add foreign type veth peer name eth0 address 02:ff:00:00:00:66 netns ${outsider.pid}`,
      "link set foreign master br0 up",
    ]);
    await ipBatch(outsider.pid, ["link set lo up", "link set eth0 up"]);
    injection.began();
    await ipBatch(outsider.pid, [`address add ${vip}/24 dev eth0`]);
    const announce = ["arping", "-q", "-U", "-c", "5", "-I", "eth0", "-s", vip, vip];
    await tryCommand(inNamespaces(outsider.pid, "network", announce));
    await injection.waitUntilElapsed(CLAIM_MS);
  },
};

export const NETWORK_FAULTS: readonly Fault[] = [
  onMaster("port-silent", portSilent),
  onMaster("carrier-lost", carrierLost),
  onAll("ring-0-dead", ringDead, "nothing"),
  onMaster("router-astray", routerStaleCache),
  ...onBoth("link-cut", linkCut),
  ...onBoth("partition", partition),
  ...onBoth("one-way-out", oneWay("the others do not hear it", "struck", "out")),
  ...onBoth("one-way-in", oneWay("it does not hear the others", "other", "in")),
  ...[10, 20, 30, 40].map((percent) =>
    onAll(`loss-${percent}`, loss(percent), percent <= 30 ? "nothing" : "anything"),
  ),
  onAll("switch-5s", switchDown(5000), "failover"),
  onAll("switch-60s", switchDown(60_000), "failover"),
  onAll("foreign-claim", foreignClaim, "nothing"),
];
