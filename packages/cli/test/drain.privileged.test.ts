import { type PolicyChange, QuorateError } from "@quorate/contracts";
import { revisionDigest } from "@quorate/corosync-conf";
import { parseConfiguration } from "@quorate/queries";
import { GIVEN, known } from "@quorate/queries/test/vm-fixture";
import { CLUSTER_CONF } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { quorumWarningWithout } from "../src/commands/node/drain.ts";
import { FakeNode } from "./fake-node.ts";

let node: FakeNode;

beforeAll(async () => {
  node = await FakeNode.start();
});

afterAll(() => node.stop());

describe("commands that drain a node", () => {
  it("drain a node at once when VM management is off", async () => {
    const drained = await node.quorate("node", "drain", "2");
    expect(drained).toMatchObject({ code: 0, out: expect.stringContaining("Node 2 is empty") });
  });

  it("warn against switching off a drained node that the quorum needs", () => {
    const { config } = parseConfiguration(CLUSTER_CONF, "test.conf");
    expect(quorumWarningWithout(config, [2, 4, 8], 2)).toBe(null);
    expect(quorumWarningWithout(config, [2, 4], 2)).toMatch(/\b1 of 3\b.*\b2\b.*node 8\b/);
  });

  describe("with rules for VMs", () => {
    const run = (line: string) => node.quorate(...line.split(" "));

    /** web runs on node 2, and may run only there. */
    function serveVms(answer = known): void {
      const before = { text: node.text, committed: node.committed, leader: node.leader };
      node.text = `${CLUSTER_CONF}machines {\n\tvm {\n\t\tname: web\n\t\thosts: 2\n\t}\n}\n`;
      node.committed = { ...node.committed, digest: revisionDigest(node.text) };
      node.leader = 4;
      const rules = [{ vm: "web", hosts: [2] }];
      const served = [
        node.bus.serve("failover-actuator", "machines", () => answer({ rules })),
        node.bus.serve("failover-actuator", "machine-plan-moves", () => {
          throw new QuorateError("MACHINE_BUSY", "No VM is moved.", "Later.");
        }),
      ];
      onTestFinished(() => {
        for (const each of served) each.unsubscribe();
        Object.assign(node, before);
      });
    }

    /** Answers each VM command with this change of a policy, and returns the list of the requests. */
    function servePolicy(policy: PolicyChange): unknown[] {
      const requests: unknown[] = [];
      const served = node.bus.serve("failover-actuator", "machine-command", (request) => {
        requests.push(request);
        return { effects: [], obstacles: [], outcome: [], notes: [], machines: [], updated: [], policy };
      });
      onTestFinished(() => served.unsubscribe());
      return requests;
    }

    it("say what a policy would change, in a dry run", async () => {
      serveVms();
      const previous = { prio: 0, move: "live", relocateAfterMs: null } as const;
      const rules = { before: { vm: "web", hosts: [2] }, after: { vm: "web" }, warnings: [] };
      const requests = servePolicy({ isChanged: true, node: 2, previous, rules });
      const { out } = await run("vm policy web --hosts default --prio 3 --move live --dry-run");
      expect(out).toMatch(/priority +0 -> 3\n +only on +2 -> default\n/);
      expect(requests).toMatchObject([{ isDryRun: true, command: { prio: 3 } }]);
    });

    it("give a remedy, once, for a VM that may not leave a drained host", async () => {
      let polls = 0;
      const blocked = [{ vm: "web", reason: { code: "VM_NO_ROOM" as const, message: "web fits nowhere." } }];
      const moved = [{ vm: "web", owner: 4, placement: GIVEN, movingTo: null }];
      serveVms((change) => known({ ...change, ...(++polls > 4 ? { table: moved } : { blocked }) }));
      const hints = (await run("node drain 2")).out.match(/(?<=quorate )vm policy .*/g);
      expect(hints).toEqual(["vm policy web --hosts default"]);
      const requests = servePolicy({ isChanged: true, node: 2 });
      expect((await run(hints?.[0] ?? "")).code).toBe(0);
      expect(requests).toMatchObject([
        { isDryRun: false, command: { vm: "web", rules: { hosts: "default" } } },
      ]);
    });

    it("say once that a drain waits for a paused VM, and how to resume it", async () => {
      let polls = 0;
      const reports = known().reports.map((report) => ({
        ...report,
        copies: report.copies.map((copy) => ({ ...copy, state: "paused" as const, held: true })),
      }));
      const moved = [{ vm: "web", owner: 4, placement: GIVEN, movingTo: null }];
      serveVms(() => known(++polls > 4 ? { table: moved } : { reports }));
      const { out } = await run("node drain 2");
      expect(out.match(/virsh resume web|quorate node undrain/g)).toEqual([
        "virsh resume web",
        "quorate node undrain",
      ]);
    });

    it("say that a drain has ended only if there was one", async () => {
      serveVms();
      const never = await run("node undrain 2 --bring-back");
      expect([never.out.includes("not drained"), never.errors.includes("has ended")]).toEqual([true, false]);
      await run("node drain 2 --no-wait");
      expect((await run("node undrain 2 --bring-back")).errors).toContain("has ended");
    });
  });
});
