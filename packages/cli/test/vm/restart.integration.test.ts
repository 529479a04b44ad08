/** What `vm restart`, `--wait` and `vm uri` do when the cluster refuses, is slow, or gets other commands. */
import { EXIT_CODES, type ForcedStop, QuorateError, type VmCommand, type VmRecord } from "@quorate/contracts";
import { revisionDigest } from "@quorate/corosync-conf";
import type { KnownVms } from "@quorate/queries";
import { GIVEN, known, record, report } from "@quorate/queries/test/vm-fixture";
import { CLUSTER_CONF } from "@quorate/testing";
import { beforeEach, expect, it } from "vitest";
import { runProgram } from "../run-program.ts";
import { quorum } from "../status-fixture.ts";
import { LocalBus } from "./local-bus.ts";
import { serveCommands, vmsOf } from "./serve-commands.ts";

const WANTED: Partial<Record<string, VmRecord["wanted"]>> = {
  start: "running",
  stop: "stopped",
  forget: "undefined",
};

let node: LocalBus;
let commands: VmCommand[];
let wanted: Map<string, VmRecord["wanted"]>;
/** The commands that were stored, such as "a stopped". */
let stored: string[];
let refused: string | null;
/** This VM never finishes its shutdown. */
let slow: string | null;
let extra: Partial<KnownVms>;
let afterAnswer: () => void;
let forcedOff: ForcedStop[];

beforeEach(async () => {
  node = new LocalBus();
  await node.start();
  const bus = await node.connect(4);
  wanted = new Map(Object.entries({ a: "running", b: "running", off: "stopped" } as const));
  [stored, refused, slow, extra, afterAnswer] = [[], null, null, {}, () => undefined];
  [forcedOff, commands] = [[], []];
  bus.serve("failover-actuator", "machines", () => {
    const running = [...wanted.keys()].filter((vm) => wanted.get(vm) === "running" || vm === slow);
    const records = [...wanted].map(([vm, state]) =>
      record(vm, { wanted: state, released: running.includes(vm) ? null : { to: null } }),
    );
    afterAnswer();
    const own = report(4, records, running);
    const isRestarted = (vm: string) => stored.includes(`${vm} restart`) && vm !== slow;
    const copies = own.copies.map((each) =>
      isRestarted(each.vm) ? { ...each, placement: { term: 4, number: 1 } } : each,
    );
    return known({
      reports: [{ ...own, copies, forcedOff }],
      table: [],
      blocked: [],
      recorded: [],
      ...extra,
    });
  });
  serveCommands(bus, (command) => {
    commands.push(command);
    for (const vm of vmsOf(command)) {
      if (vm === refused) throw new QuorateError("UNSAFE", "No room.", "");
      const state = WANTED[command.kind];
      if (state !== undefined) wanted.set(vm, state);
      stored.push(`${vm} ${state ?? command.kind}`);
    }
  });
  bus.serve("failover-actuator", "machine-force-off", ({ vm, placement }) => {
    [slow, forcedOff] = [null, [{ vm, placement, message: `${vm} is being forced off.` }]];
    return {};
  });
  bus.serve("quorum-evaluator", "status", () => ({ quorum: { ...quorum, leader: 4 } }));
  const text = `${CLUSTER_CONF}\nmachines {\n}\n`;
  const ref = { term: 1, version: 1, digest: revisionDigest(text) };
  bus.serve("config-distributor", "status", () => ({
    stored: ref,
    committed: ref,
    fileNote: null,
    text,
    problems: [],
  }));
  await bus.barrier();
  return () => node.remove();
});

async function vm(...args: string[]) {
  const { code, out } = await runProgram("vm", ...args, ...node.where, "--json");
  return { exit: code, ...JSON.parse(out) };
}

it("restarts in the start order, and leaves a stopped VM off", async () => {
  expect(await vm("restart", "--all")).toMatchObject({
    exit: 0,
    machines: [{ vm: "a", node: 4 }, { vm: "b" }],
  });
  expect(stored).toEqual(["a restart", "b restart"]);
});

it("lets the first request check all VMs, and goes no further if that is refused", async () => {
  refused = "a";
  expect((await vm("restart", "--all")).error.code).toBe("UNSAFE");
  expect([commands, stored]).toMatchObject([[{ vm: "a", later: ["b"] }], []]);
});

it("does not exit as if nothing was done when a later VM is refused", async () => {
  refused = "b";
  expect((await vm("restart", "--all")).error.code).toBe("PARTLY_DONE");
});

it("sends one request, and goes no further than a VM that does not return", async () => {
  slow = "a";
  extra = { table: [{ vm: "a", owner: 4, placement: GIVEN, movingTo: null, isRestarting: true }] };
  expect((await vm("restart", "--all", "--timeout", "1ms")).error.message).toContain("Nothing was done to b");
  expect(commands).toMatchObject([{ vm: "a" }]);
});

it("repeats an order that the master has lost for the same instance, and says why it is refused", async () => {
  slow = "a";
  afterAnswer = () => (refused = commands.length === 0 ? null : "a");
  expect((await vm("restart", "a", "--timeout", "1ms")).error.message).toContain("accepted again: No room.");
  expect(commands[1]).toEqual({ kind: "restart", vm: "a", placement: GIVEN });
});

it("does not take an earlier withdrawal for that of a forced restart", async () => {
  slow = "a";
  extra = { refusedMoves: [{ vm: "a", to: 4, why: "an operator withdrew its stop", isCancelled: true }] };
  expect(await vm("restart", "a", "--force")).toMatchObject({ exit: 0, forced: true });
});

it("does not take a live migration for the restart", async () => {
  slow = "a";
  extra = { table: [{ vm: "a", owner: 4, placement: GIVEN, movingTo: 2 }] };
  expect((await vm("restart", "a")).error.message).toContain("moved to node 2 instead");
});

it("keeps a stop after a timeout", async () => {
  slow = "a";
  expect((await vm("stop", "a", "--timeout", "1ms")).exit).toBe(EXIT_CODES.unreachable);
  expect(stored).toEqual(["a stopped"]);
});

it.each(["stop", "restart", "forget"])(
  "%s forces a guest off only with --force, and says so",
  async (command) => {
    slow = "a";
    expect((await vm(command, "a", "--timeout", "1ms")).error.message).toMatch(
      /still runs|not shut down yet/,
    );
    expect([forcedOff, stored.includes("a undefined")]).toEqual([[], false]);
    expect(await vm(command, "a", "--force")).toMatchObject({ exit: 0, forced: true });
    expect(stored.includes("a undefined")).toBe(command === "forget");
  },
);

it("says that the VM is stopped if it then cannot be forgotten, and forgets it when repeated", async () => {
  afterAnswer = () => (refused = stored.length === 0 ? null : "a");
  expect((await vm("forget", "a")).error.message).toBe("No room.\nThe stop of a stays in effect.");
  [afterAnswer, refused] = [() => undefined, null];
  expect((await vm("forget", "a")).exit).toBe(0);
  expect(stored).toEqual(["a stopped", "a undefined"]);
});

it("does not tell of a forced stop from before the command", async () => {
  forcedOff = [{ vm: "a", placement: { term: 1, number: 1 }, message: "a is being forced off." }];
  expect(await vm("stop", "a", "--wait")).toEqual({ exit: 0, vm: "a", node: 4, wanted: "stopped" });
});

it("ends a wait that another command has overruled", async () => {
  slow = "a";
  afterAnswer = () => wanted.set("a", "running");
  expect((await vm("stop", "a", "--wait")).error.message).toContain("changed to running");
});

it.each(["30", "0s", "soon"])("refuses the timeout %s", async (text) => {
  const { code } = await runProgram("vm", "stop", "a", "--timeout", text, ...node.where);
  expect([code, stored]).toEqual([EXIT_CODES.usage, []]);
});

it("gives a local URI only on request, and none for a VM that may not run", async () => {
  expect((await vm("uri", "a")).uri).toMatch(/^qemu\+ssh:\/\/.+\/system$/);
  expect((await vm("uri", "a", "--local")).uri).toBe("qemu:///system");
  expect((await vm("uri", "off")).error.code).toBe("MACHINE_NOT_RUNNING");
  extra = { silent: [4] };
  expect((await vm("uri", "a")).error.code).toBe("MACHINE_NOT_RUNNING");
});
