/** A command is one request, and its dry run answers in the same way. */
import { QuorateError, type VmCommand } from "@quorate/contracts";
import { revisionDigest } from "@quorate/corosync-conf";
import { known } from "@quorate/queries/test/vm-fixture";
import { CLUSTER_CONF, mentioning } from "@quorate/testing";
import { describe, beforeEach, expect, it } from "vitest";
import type { CommandContext } from "../../src/vm/commands/context.ts";
import { move, type MoveDeps } from "../../src/vm/commands/move.ts";
import { configFor, definitionOf, type VmHost, VmSite } from "./support/vm-site.ts";

const SERVICE = "failover-actuator";
const LIMIT_MS = 40_000;
const RULES = "machines {\nvm {\nname: a\nmax_restarts: 5\n}\nvm {\nname: b\nafter: a\n}\n}\n";

describe("a command", () => {
  let site: VmSite;
  let host: VmHost;
  let text: string;
  let failure: QuorateError | null;

  const send = (command: VmCommand, isDryRun = false) =>
    host.bus.request(SERVICE, "machine-command", 4, { command, isDryRun }, LIMIT_MS);
  const wantedOf = (...vms: string[]) => vms.map((vm) => host.components.records.desired[vm]?.record.wanted);

  beforeEach(async () => {
    site = new VmSite();
    await site.start();
    host = await site.host(4, configFor([4]));
    [text, failure] = [CLUSTER_CONF + RULES, null];
    const ref = () => ({ term: 1, version: 1, digest: revisionDigest(text) });
    host.answerStatus({ term: 1, number: 1, leader: 4, members: [4], fenced: [], out: false });
    host.bus.serve("config-distributor", "status", () => ({
      stored: ref(),
      committed: ref(),
      fileNote: null,
      text,
      problems: [],
    }));
    host.bus.serve("config-distributor", "propose", (proposal) => {
      if (failure !== null) throw failure;
      const withoutVersion = (each: string) => each.replace(/^\s*config_version.*\n/m, "");
      if (withoutVersion(proposal.text) !== withoutVersion(text)) text = proposal.text;
      return { ref: ref() };
    });
    for (const [index, vm] of ["a", "b"].entries()) {
      const request = { xml: definitionOf(vm, index + 1), prio: null, wanted: "stopped" } as const;
      await host.bus.request(SERVICE, "machine-define", 4, request, LIMIT_MS);
    }
    return () => site.remove();
  });

  it.each<VmCommand>([
    { kind: "start", vms: ["a", "b"] },
    { kind: "forget", vm: "a" },
    { kind: "rename", vm: "a", to: "c" },
  ])("has the sentences of its dry run, which changes nothing: %j", async (command) => {
    const { version } = site.records.ref;
    const { machines: _none, updated: _parts, ...sentences } = await send(command, true);
    expect([site.records.ref.version, text]).toEqual([version, CLUSTER_CONF + RULES]);
    expect(await send(command)).toMatchObject(sentences);
    expect(site.records.ref.version).toBe(version + 1);
  });

  it("stays in effect for the VMs before one that is refused", async () => {
    await expect(send({ kind: "start", vms: ["a", "nobody", "b"] })).rejects.toMatchObject({
      message: mentioning("stopped at nobody", "in effect for a", "done to b"),
    });
    expect(wantedOf("a", "b")).toEqual(["running", "stopped"]);
  });

  it("names the VMs that it has left alone if the first one is refused", async () => {
    await expect(send({ kind: "start", vms: ["nobody", "a", "b"] })).rejects.toMatchObject({
      code: "MACHINE_UNKNOWN",
      message: mentioning("stopped at nobody", "Nothing was done to a, b"),
    });
    expect(wantedOf("a", "b")).toEqual(["stopped", "stopped"]);
  });

  it("changes the records and the rules, and is completed by a repetition if only the records were", async () => {
    failure = new QuorateError("NOT_QUORATE", "No quorum.", "");
    const rename = { kind: "rename", vm: "a", to: "c" } as const;
    await expect(send(rename)).rejects.toMatchObject({ message: mentioning("a is now c, but") });
    failure = null;
    expect(await send(rename)).toMatchObject({
      outcome: [mentioning("already", "rules")],
      updated: ["rules"],
    });
    expect(text).toMatch(/name: c\n[^]*after: c/);
    await send({ kind: "forget", vm: "c" });
    expect([wantedOf("a", "c"), text.includes("max_restarts")]).toEqual([["undefined", "undefined"], false]);
  });

  it("sets a policy and rules, says what it changes, and changes nothing a second time", async () => {
    const command = { kind: "policy", vm: "a", prio: 7, rules: { max_restarts: "9" } } as const;
    const rules = { before: { maxRestarts: 5 }, after: { maxRestarts: 9 } };
    const planned = {
      outcome: ["a on node 4 has the priority 7."],
      policy: { isChanged: true, previous: { prio: 0 }, rules },
    };
    expect(await send(command, true)).toMatchObject(planned);
    expect(await send(command)).toMatchObject(planned);
    expect([host.components.records.desired["a"]?.record.prio, text]).toEqual([
      7,
      mentioning("max_restarts: 9"),
    ]);
    const { version } = site.records.ref;
    expect(await send(command)).toMatchObject({ policy: { isChanged: false }, machines: [{ node: 4 }] });
    expect(site.records.ref.version).toBe(version);
  });

  it("sets no policy if its rules cannot hold", async () => {
    await expect(send({ kind: "policy", vm: "a", prio: 7, rules: { after: "B" } })).rejects.toMatchObject({
      message: mentioning("cycle"),
    });
    expect(host.components.records.desired["a"]?.record.prio).toBe(0);
  });

  it("is refused before any commit if both names have rules", async () => {
    await host.setDesired("b", "undefined");
    await expect(send({ kind: "rename", vm: "a", to: "b" })).rejects.toMatchObject({
      code: "CONFIG_INVALID",
    });
    expect(wantedOf("a")).toEqual(["stopped"]);
  });
});

it.each([4, 2])("the dry run of a move on node %i has the refusal of the master", async (nodeId) => {
  const reports = known().reports.map((each) => ({ ...each, features: ["safe-defaults"] }));
  const stateOf = () => ({ name: "migrating", owner: 2, migration: { to: 8 } });
  const depsOf = (node: number) => {
    const master = { term: node === 4 ? 3 : null, stateOf };
    return {
      vmLoop: { master, cluster: {} },
      inventory: { reports, find: () => undefined },
    } as unknown as MoveDeps;
  };
  const command = { kind: "move", vm: "web", to: 4 } as const;
  const request = async (_service: string, verb: string): Promise<object> => {
    if (verb === "status") return { quorum: { leader: 4 } };
    return verb === "machine-command" ? dryRunOn(4) : known({ reports, report: reports[1] ?? null });
  };
  const dryRunOn = (node: number) =>
    move(
      depsOf(node),
      { bus: { nodeId: node, request }, isDryRun: true } as unknown as CommandContext,
      command,
    );
  await expect(dryRunOn(nodeId)).rejects.toMatchObject({ message: "web is being moved to node 8." });
});
