/** VM commands that have nothing to do, or that ask first. */
import { revisionDigest } from "@quorate/corosync-conf";
import { known } from "@quorate/queries/test/vm-fixture";
import { CLUSTER_CONF, mentioning } from "@quorate/testing";
import { beforeAll, beforeEach, expect, it } from "vitest";
import { forgetVm } from "../../src/commands/vm/forget.ts";
import { runProgram } from "../run-program.ts";
import { quorum } from "../status-fixture.ts";
import { LocalBus } from "./local-bus.ts";
import { serveCommands, vmsOf } from "./serve-commands.ts";

const node = new LocalBus();
const quorate = (...args: string[]) => runProgram(...args, ...node.where);
let commands: string[];

beforeAll(async () => {
  await node.start();
  const [here, master] = await Promise.all([node.connect(4), node.connect(2)]);
  const ref = { term: 1, version: 1, digest: revisionDigest(CLUSTER_CONF) };
  here.serve("config-distributor", "status", () => ({
    stored: ref,
    committed: ref,
    fileNote: null,
    text: CLUSTER_CONF,
    problems: [],
  }));
  here.serve("quorum-evaluator", "status", () => ({ quorum: { ...quorum, leader: 2 } }));
  for (const bus of [here, master]) {
    bus.serve("failover-actuator", "machines", () => known());
    bus.serve("failover-actuator", "machine-discover", () => ({ domains: [], processor: "EPYC" }));
    serveCommands(bus, (command) => {
      if (command.kind === "move") return { outcome: ["web runs on node 2 already."] };
      commands.push(`${command.kind} ${vmsOf(command).join()}`);
      return {};
    });
    await bus.barrier();
  }
  return () => node.remove();
});

beforeEach(() => {
  commands = [];
});

it("vm move succeeds if the VM runs on that host already", async () => {
  const { code, out } = await quorate("vm", "move", "web", "2", "--json");
  expect([code, JSON.parse(out)]).toMatchObject([0, { node: 2, changed: false }]);
});

it("vm adopt succeeds if the VM is managed already, on whichever host", async () => {
  const { code, out } = await quorate("vm", "adopt", "web", "--json");
  expect([code, JSON.parse(out)]).toMatchObject([0, { adopted: [], left: [], unchanged: ["web"] }]);
});

it("vm release shows the plans of all VMs, and sends one request for each once that is confirmed", async () => {
  const declined = await quorate("vm", "release", "web", "OLD");
  expect([declined.out + declined.errors, commands]).toEqual([
    mentioning("The plan to release it.", "--yes"),
    [],
  ]);
  await quorate("vm", "release", "web", "OLD", "--yes");
  expect(commands).toEqual(["release web", "release old"]);
});

it("vm unprotect is one request for all VMs that it names", async () => {
  const { out } = await quorate("vm", "unprotect", "web", "WEB", "raw", "--json");
  expect(commands).toEqual(["protect web,raw"]);
  expect(JSON.parse(out).machines).toEqual(["web", "raw"].map((vm) => ({ vm, node: 4, protected: false })));
});

it("vm forget asks before it shuts a VM down, but not for one that is off, and not in a script", async () => {
  const decline = (plan: string) => Promise.reject(new Error(plan));
  const paths = { runDir: node.where[1] ?? "" };
  const wait = { limitMs: 1000, progress: () => {} };
  await expect(forgetVm(paths, "web", wait, decline)).rejects.toThrow(mentioning("The plan to forget it."));
  expect(commands).toEqual([]);
  await forgetVm(paths, "old", wait, decline);
  await quorate("vm", "forget", "web", "--timeout", "1ms");
  expect(commands).toEqual(["forget old", "stop web"]);
});
