/** What `vm adopt` does right after VM management was enabled, while the hosts begin to answer one by one. */
import { type DiscoveredDomain, QuorateError } from "@quorate/contracts";
import { revisionDigest } from "@quorate/corosync-conf";
import { known } from "@quorate/queries/test/vm-fixture";
import type { Bus } from "@quorate/runtime";
import { CLUSTER_CONF, mentioning } from "@quorate/testing";
import { beforeEach, expect, it } from "vitest";
import { runProgram } from "../run-program.ts";
import { quorum } from "../status-fixture.ts";
import { RUNNING_DOMAINS } from "./domain-fixture.ts";
import { LocalBus } from "./local-bus.ts";

const PLANNED = {
  planned: [{ vm: "web5", to: 2 }],
  left: [],
  preview: { effects: [mentioning("from node 4 to node 2")], obstacles: [] },
};

let node: LocalBus;
let here: Bus;
let target: Bus;
let leader: number;
let text: string;

beforeEach(async () => {
  node = new LocalBus();
  await node.start();
  [here, target] = await Promise.all([node.connect(4), node.connect(2)]);
  [leader, text] = [4, `${CLUSTER_CONF}\nmachines {\n}\n`];
  here.serve("quorum-evaluator", "status", () => ({ quorum: { ...quorum, leader } }));
  here.serve("config-distributor", "status", () => {
    const ref = { term: 1, version: 1, digest: revisionDigest(text) };
    return { stored: ref, committed: ref, fileNote: null, text, problems: [] };
  });
  return () => node.remove();
});

function serveVms(bus: Bus, domains: DiscoveredDomain[] = bus === here ? RUNNING_DOMAINS : []): void {
  bus.serve("failover-actuator", "machine-discover", () => ({ domains, processor: "EPYC" }));
  bus.serve("failover-actuator", "machines", () => known({ reports: [], table: [], blocked: [] }));
}

function servePlans(bus: Bus): void {
  bus.serve("failover-actuator", "machine-plan-arrival", ({ hosts }) => ({
    to: hosts[0]?.node ?? null,
    why: null,
  }));
}

async function plan(): Promise<unknown> {
  await Promise.all([here.barrier(), target.barrier()]);
  return JSON.parse((await runProgram("vm", "adopt", "web5", "--dry-run", "--json", ...node.where)).out);
}

it("asks again, and finds the new master, if the node that it asked does not act as master", async () => {
  serveVms(here);
  serveVms(target);
  servePlans(target);
  here.serve("failover-actuator", "machine-plan-arrival", () => {
    leader = 2;
    throw new QuorateError("NOT_MASTER", "This node is not the master.", "");
  });
  expect(await plan()).toMatchObject(PLANNED);
});

it("waits until this host answers", async () => {
  servePlans(here);
  let isServing = false;
  target.serve("failover-actuator", "machine-discover", () => {
    if (!isServing) serveVms(here);
    isServing = true;
    return { domains: [], processor: "EPYC" };
  });
  expect(await plan()).toMatchObject(PLANNED);
});

it("uses a host that began to answer while the master waited for its report", async () => {
  serveVms(here);
  let isSilent = true;
  here.serve("failover-actuator", "machine-plan-arrival", async ({ hosts }) => {
    if (!isSilent) return { to: hosts[0]?.node ?? null, why: null };
    isSilent = false;
    serveVms(target);
    await target.barrier();
    return { to: null, why: "node 2 has not reported yet", silent: [2] };
  });
  expect(await plan()).toMatchObject(PLANNED);
});

it("leaves a domain alone that its host says could not be replicated", async () => {
  const disks = [{ target: "vda", kind: "local", source: "/images/web5" }];
  const meaning = { memoryMib: 512, vcpus: 1, disks, obstacles: [] };
  serveVms(
    here,
    RUNNING_DOMAINS.map((domain) => ({ ...domain, state: "off", meaning })),
  );
  serveVms(target);
  for (const bus of [here, target])
    bus.serve("failover-actuator", "replication-survey", () => ({
      lacks: [],
      isDirectory: true,
      freeBytes: 0,
      sizes: [],
    }));
  here.serve("failover-actuator", "replication-check-unmanaged", ({ to }) => {
    throw new QuorateError("UNSAFE", `Node ${to} is full.`, "Free some space.");
  });
  await Promise.all([here.barrier(), target.barrier()]);
  const { out } = await runProgram(
    "vm",
    "adopt",
    "web5",
    "--replicate",
    "--to",
    "2",
    "--yes",
    "--json",
    ...node.where,
  );
  expect(JSON.parse(out)).toMatchObject({
    adopted: [],
    left: [{ vm: "web5", managed: false, why: mentioning("Node 2 is full."), hint: mentioning("Free some") }],
  });
});

it("does not wait if VM management is off", async () => {
  text = CLUSTER_CONF;
  let requests = 0;
  here.serve("failover-actuator", "machine-discover", () => {
    requests += 1;
    throw new QuorateError("BUS_UNREACHABLE", "No answer.", "");
  });
  expect(await plan()).toMatchObject({ error: { code: "MACHINES_OFF" } });
  expect(requests).toBe(1);
});
