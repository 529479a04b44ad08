/** The start guard and libvirt's leftover definitions. */
import { beforeAll, describe, expect, it, vi } from "vitest";
import { z } from "zod";
import { DEFINITION_DIRECTORY } from "../../src/guest/guests.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";

const POLL = { timeout: LIMIT_MS, interval: 500 };
const LineSchema = z.object({ node: z.int().nullable(), state: z.string(), troubles: z.array(z.string()) });
const xmlOf = (vm: string) => `${DEFINITION_DIRECTORY}/${vm}.xml`;

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("the start guard", { timeout: 5 * LIMIT_MS }, () => {
  let product: ProductLab;

  beforeAll(async () => {
    product = await ProductLab.up("guard", { ...SIDE_BY_SIDE, guests: 3 });
    return () => product.down();
  }, 2 * LIMIT_MS);

  /** Returns all that the script prints, whether it succeeds or not. */
  const said = (id: number, script: string) => product.shell(id, `{ ${script}; } 2>&1 || true`);
  const soon = (id: number, script: string) => vi.waitFor(() => product.shell(id, script), POLL);
  const lineOf = async (vm: string, id = 2) =>
    LineSchema.parse(JSON.parse(await product.shell(id, `quorate vm show ${vm} --json`)));
  const runsOn = (vm: string, node: number) =>
    expect.poll(() => lineOf(vm, node), POLL).toMatchObject({ node, state: "running" });
  const isGuarded = (id: number) =>
    product.until(id, ({ guarantees }) =>
      guarantees.some(({ name, inForce }) => name === "start guard" && inForce),
    );
  const hasProblem = (id: number, code: string, has = true) =>
    product.until(id, ({ degraded }) => degraded.some((each) => each.code === code) === has);

  it("lets a managed VM migrate, and reports a definition that libvirt has beside Quorate's", async () => {
    await product.converged();
    await soon(2, `quorate vm define ${xmlOf("vm1")}`);
    await soon(8, `virsh define ${xmlOf("vm2")} && quorate vm adopt vm2 --yes`);
    await product.shell(8, `virsh define ${xmlOf("vm2")}`);
    await runsOn("vm1", 2);
    await isGuarded(4);
    await soon(2, "quorate vm move vm1 4");
    await runsOn("vm1", 4);
    await expect
      .poll(async () => (await lineOf("vm2")).troubles, POLL)
      .toEqual([expect.stringContaining("on node 8 has its own definition")]);
  });

  it("refuses a leftover definition, another name, and a migration by hand", async () => {
    await Promise.all([2, 8].map(isGuarded));
    expect(await said(8, "virsh start vm2")).toContain("quorate vm start vm2");
    expect(await said(8, `virsh create ${xmlOf("vm1")}`)).toMatch(/on node 4.*quorate vm move vm1 8/);
    const clone = `sed '/<uuid>/d; s/<name>vm1/<name>clone/' ${xmlOf("vm1")} > /tmp/clone.xml`;
    expect(await said(2, `${clone}; virsh create /tmp/clone.xml`)).toContain("is a disk of vm1");
    const target = `qemu+tcp://${product.lab.host(2).ports[0]?.address}/system`;
    expect(await said(4, `virsh migrate --live --unsafe vm1 ${target}`)).toContain("quorate vm move vm1 2");
    await runsOn("vm1", 4);
  });

  it("removes libvirt's definition at an adoption, and releases a forgotten VM", async () => {
    await product.shell(
      2,
      `virsh define ${xmlOf("vm3")} && virsh autostart vm3 && quorate vm adopt vm3 --yes`,
    );
    expect(await product.shell(2, "virsh -q list --all --name")).not.toContain("vm3");
    await soon(4, "grep -q ^vm3 /var/lib/quorate/start-guard/vms");
    expect(await said(4, `virsh create ${xmlOf("vm3")}`)).toContain("Quorate refuses");
    await product.shell(2, "quorate vm forget --force vm3");
    const diskless = `sed '/<disk /,/<.disk>/d' ${xmlOf("vm3")} > /tmp/vm3.xml`;
    await soon(4, `${diskless}; virsh create /tmp/vm3.xml --paused && virsh destroy vm3`);
  });

  it("reports an edit on every host, whose hints take it over", async () => {
    await product.shell(4, "EDITOR='sed -i s/98304/131072/' virsh edit vm1");
    await hasProblem(8, "leftover_definition");
    const [note = ""] = (await lineOf("vm1")).troubles;
    expect(note).toContain("128 MiB instead of 96 MiB");
    const [, takeOver, remove] = /\((virsh dumpxml .*)\).*: (virsh undefine .*)/.exec(note) ?? [];
    await product.shell(4, `${takeOver} && ${remove}`);
    await hasProblem(8, "leftover_definition", false);
    const taken = await product.shell(2, "quorate vm dumpxml vm1");
    expect(taken).toContain("131072");
    expect(taken).not.toContain("quorate-boot");
  });

  it("notices a medium that is inserted by hand", async () => {
    const drive = "<disk type='file' device='cdrom'><target dev='hdc'/></disk>";
    const diskless = `sed "/<disk /,/<.disk>/d; s|</devices>|${drive}&|" ${xmlOf("vm3")}`;
    await soon(2, `${diskless} | quorate vm define - --node 2`);
    await runsOn("vm3", 2);
    await product.shell(2, "truncate -s 1M /tmp/cd.iso && virsh change-media vm3 hdc /tmp/cd.iso --insert");
    await expect
      .poll(async () => (await lineOf("vm3")).troubles, POLL)
      .toContainEqual(expect.stringContaining("hdc has /tmp/cd.iso"));
    await product.shell(2, "quorate vm forget --force vm3");
  });

  it("shows a domain of the same name before a failure", async () => {
    await product.shell(8, `sed '/<uuid>/d' ${xmlOf("vm1")} > /tmp/t.xml; virsh define /tmp/t.xml`);
    await product.shell(2, "quorate vm policy vm1 --hosts 4,8");
    await hasProblem(2, "host_lacks");
    await expect.poll(() => said(2, "quorate plan --if 'node 4 down'"), POLL).toContain("vm1: would not run");
    const remove = /virsh undefine .*/.exec(await product.shell(8, "quorate vm discover"))?.[0];
    await product.shell(8, `${remove}`);
    await hasProblem(2, "host_lacks", false);
  });

  it("refuses autostart after a power cut", async () => {
    await product.shell(8, "virsh autostart vm2");
    await hasProblem(2, "leftover_definition");
    await product.lab.kill(8);
    await product.lab.start(8);
    await soon(8, "grep -A1 -i 'autostart.*vm2' /var/log/libvirt/libvirtd.log | grep -q 'Quorate refuses'");
    await product.shell(8, "virsh autostart --disable vm2");
    await product.converged();
  });
});
