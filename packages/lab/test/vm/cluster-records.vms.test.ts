import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { question } from "../../src/cluster/query.ts";
import { defineGuests } from "../../src/guest/managed-vms.ts";
import { DEFINITION_DIRECTORY, guestOf } from "../../src/guest/guests.ts";
import type { LabPlan } from "../../src/plan.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";

const BACKUP = "/tmp/cluster.backup";
/** A guest that is still booting ignores the power button, so a stop would wait for the grace period. */
const SETTINGS =
  "machines {\n\tshutdown_grace: 0\n\tgroup {\n\t\tplacement: apart\n\t\tmembers: vm1 vm2\n\t}\n";

let product: ProductLab;

const withGroup = (plan: LabPlan): LabPlan => ({
  ...plan,
  hosts: plan.hosts.map(({ program, ...host }) => ({
    ...host,
    program: { ...program, configuration: program.configuration.replace(/^machines \{\n/m, SETTINGS) },
  })),
});

async function json(id: number, ...args: string[]): Promise<Record<string, unknown>> {
  const { code, stdout, stderr } = await product.quorate(id, ...args, "--json");
  expect(code, `${args.join(" ")}: ${stdout}${stderr}`).toBe(0);
  return JSON.parse(stdout) as Record<string, unknown>;
}

const soon = (check: () => Promise<void>) => vi.waitFor(check, { timeout: LIMIT_MS, interval: 300 });
const listed = (id: number, vms: object[]) =>
  soon(async () =>
    expect(JSON.parse(await product.shell(id, question("vms").join(" ")))).toMatchObject({
      masterKnown: true,
      machines: vms,
    }),
  );

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("VMs belong to the cluster", { timeout: 3 * LIMIT_MS }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("records", { ...SIDE_BY_SIDE, guests: 2 }, withGroup);
  }, 2 * LIMIT_MS);
  afterAll(() => product?.down());

  it("accepts every command while the VMs' host is dead, and that host undoes none when it returns", async () => {
    const { master: dead, slaves } = await product.converged();
    const [one = 0, other = 0] = slaves;
    await defineGuests(product.lab, dead, [dead], LIMIT_MS, ["vm2"]);
    await json(dead, "vm", "stop", "vm2");
    await json(dead, "vm", "define", "--stopped", `${DEFINITION_DIRECTORY}/vm1.xml`);
    await listed(one, [{ state: "stopped" }, { state: "stopped", node: null }]);
    await product.lab.kill(dead);
    await product.until(one, ({ leader, view }) => leader !== null && view?.members.includes(dead) === false);

    expect(await json(one, "vm", "policy", "vm1", "--prio", "7")).toMatchObject({
      node: dead,
      pending: true,
    });
    await product.shell(
      other,
      "quorate vm dumpxml vm1 | tee /tmp/old.xml | sed 's/>96</>100</' > /tmp/vm1.xml",
    );
    await product.shell(other, "quorate vm define /tmp/vm1.xml && sed -i 's/>100</>104</' /tmp/vm1.xml");
    expect(await product.quorate(other, "vm", "define", "/tmp/old.xml")).toMatchObject({
      code: 107,
      stderr: expect.stringMatching(/remove <memory.*>100</),
    });
    expect(await json(other, "vm", "define", "/tmp/old.xml", "--force", "--dry-run")).toMatchObject({
      changed: true,
    });
    for (const changed of [true, false])
      expect(await json(other, "vm", "define", "/tmp/vm1.xml")).toMatchObject({ pending: true, changed });
    expect(await json(one, "vm", "rename", "vm1", "web1")).toMatchObject({ groupsUpdated: true });
    expect(await json(other, "vm", "rename", "vm1", "web1")).toMatchObject({ groupsUpdated: false });
    expect(await product.shell(one, "quorate config show")).toContain("members: web1 vm2");
    await json(other, "backup", BACKUP);
    await json(one, "vm", "forget", "vm2");
    await json(other, "vm", "start", "web1");
    const web1 = { vm: "web1", state: "running", prio: 7, memoryMib: 104 };
    await listed(one, [web1]);
    expect(await product.shell(one, "quorate vm dumpxml web1")).toContain(guestOf(1).uuid);

    await product.lab.start(dead);
    await product.converged();
    await listed(dead, [web1]);

    expect(await product.shell(other, `stat -c %a ${BACKUP}`)).toBe("600\n");
    expect(await json(other, "restore", BACKUP)).toMatchObject({ restored: ["vm2"], present: ["web1"] });
    expect(await json(other, "restore", BACKUP)).toMatchObject({
      restored: [],
      configuration: { added: [] },
    });
    await listed(dead, [{ vm: "vm2", wanted: "stopped" }, web1]);

    for (const id of [dead, other]) await product.lab.kill(id);
    await product.until(one, ({ leader }) => leader === null);
    expect((await product.quorate(one, "vm", "forget", "vm2")).code).toBe(2);
    await product.lab.start(dead);
    await listed(dead, [{ vm: "vm2", wanted: "stopped" }, { vm: "web1" }]);
  });
});
