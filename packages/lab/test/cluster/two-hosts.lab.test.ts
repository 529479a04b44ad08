import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { defineGuests } from "../../src/guest/managed-vms.ts";
import { DEFAULT_TOPOLOGY, VIP } from "../../src/index.ts";
import type { LabPlan } from "../../src/plan.ts";
import { Boards } from "../support/fake-bmcs.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";

const HOSTS = [2, 4] as const;
// The guests' kernel is Debian's for x86-64.
const HAS_GUESTS = process.arch === "x64";

let product: ProductLab;
let boards: Boards;
let master: number;
let other: number;

/** Uses two of the file's three hosts, each with a fake BMC. */
function twoHosts(plan: LabPlan): LabPlan {
  boards = new Boards(plan.root, HOSTS, (id) => product.lab.kill(id));
  const fencing = `${boards.section()}fencing {\nhead_start: 1000\n}\n`;
  const hosts = plan.hosts
    .filter(({ id }) => HOSTS.some((each) => each === id))
    .map((host) => {
      const configuration = host.program.configuration
        .replace(/\tnode \{[^}]*nodeid: 8[^}]*\}\n/, "")
        .replace("expected_votes: 3", "two_node: 1");
      return { ...host, program: { ...host.program, configuration: configuration + fencing } };
    });
  return { ...plan, hosts };
}

const untilListed = (vm: object) =>
  vi.waitFor(
    async () =>
      expect(JSON.parse(await product.shell(other, "quorate vm list --json"))).toMatchObject({
        machines: [vm],
      }),
    { timeout: LIMIT_MS, interval: 300 },
  );

describe("two hosts with power devices, and no third vote", { timeout: 2 * LIMIT_MS }, () => {
  beforeAll(async () => {
    const topology = { ...DEFAULT_TOPOLOGY, transport: "udpu", guests: HAS_GUESTS ? 1 : 0 } as const;
    product = await ProductLab.up("two-hosts", topology, twoHosts);
    ({ master } = await product.converged());
    other = HOSTS.find((id) => id !== master) ?? master;
    if (!HAS_GUESTS) return;
    await defineGuests(product.lab, master, [master], LIMIT_MS);
    await untilListed({ node: master, state: "running" });
  }, 3 * LIMIT_MS);
  afterAll(async () => {
    await product?.down();
    boards?.end();
  });

  it("one takes over only after it has switched the other off", async () => {
    const observer = await product.observer();
    const window = observer.observe();
    // The master would fence first, so the other host's BMC is made to fail.
    boards.makeUnresponsive(other);
    await product.lab.partition([master]);
    await product.serves(other, VIP);
    expect(boards.cut).toEqual([master]);
    expect(window.report().dualMs).toBe(0);
    window.close();
    // One node now commits what used to need both votes.
    await product.until(other, ({ configuration }) => configuration.committed);
  });

  it.runIf(HAS_GUESTS)(
    "the survivor runs the VM, and commits a command through the configuration",
    async () => {
      await untilListed({ node: other, state: "running" });
      await product.shell(other, "quorate vm policy vm1 --prio 9");
      expect(await product.shell(other, "quorate config log -n 1")).toContain("latest VM command");
      await untilListed({ prio: 9 });
    },
  );
});
