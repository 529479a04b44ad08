import { afterAll, describe, expect, it, vi } from "vitest";
import { defineGuests } from "../../src/guest/managed-vms.ts";
import { DEFAULT_TOPOLOGY } from "../../src/index.ts";
import type { LabPlan } from "../../src/plan.ts";
import { Boards } from "../support/fake-bmcs.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";

const HOSTS = [2, 4];

let product: ProductLab;
let boards: Boards;

function twoHosts(plan: LabPlan): LabPlan {
  boards = new Boards(plan.root, HOSTS, (id) => product.lab.kill(id));
  const fencing = `${boards.section()}fencing {\nhead_start: 1000\n}\n`;
  const hosts = plan.hosts
    .filter(({ id }) => HOSTS.includes(id))
    .map((host) => {
      const configuration = host.program.configuration
        .replace(/\tnode \{[^}]*nodeid: 8[^}]*\}\n/, "")
        .replace("expected_votes: 3", "two_node: 1");
      return { ...host, program: { ...host.program, configuration: configuration + fencing } };
    });
  return { ...plan, hosts };
}

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("two hosts with power devices", { timeout: 3 * LIMIT_MS }, () => {
  afterAll(async () => {
    await product?.down();
    boards?.end();
  });

  it("commit a VM command on one host alone, through the configuration", async () => {
    product = await ProductLab.up(
      "records-two",
      { ...DEFAULT_TOPOLOGY, transport: "udpu", guests: 1 },
      twoHosts,
    );
    const { master, slaves } = await product.converged();
    const [other = 0] = slaves;
    const listed = (id: number, line: object) =>
      vi.waitFor(
        async () =>
          expect(JSON.parse(await product.shell(id, "quorate vm list --json"))).toMatchObject({
            machines: [line],
          }),
        { timeout: LIMIT_MS, interval: 300 },
      );
    await defineGuests(product.lab, master, [master], LIMIT_MS);
    await listed(other, { node: master, state: "running" });
    boards.makeUnresponsive(other);
    await product.lab.partition([master]);
    await listed(other, { node: other, state: "running" });
    await product.shell(other, "quorate vm policy vm1 --prio 9");
    expect(await product.shell(other, "quorate config log -n 1")).toContain("latest VM command");
    await listed(other, { prio: 9 });
  });
});
