/** Guest health and the start order, with real guests and libvirt's own events. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { GuestHealthSchema } from "@quorate/contracts";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { z } from "zod";
import { domainXml, guestOf } from "../../src/guest/guests.ts";
import { guestImageDirectory } from "../../src/host.ts";
import { DecisionLog } from "../../src/watch/decision-log.ts";
import { ProductLab } from "../product-lab.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";
import { guestWithAgent } from "./guest-agent.ts";

const POLL = { timeout: 120_000, interval: 500 };
const FILES = "/var/lib/quorate-guests";
const READY = { state: "running", health: { state: "ready" } };

const LineSchema = z.looseObject({
  node: z.int().nullable(),
  health: GuestHealthSchema.optional(),
  restartHold: z.string().optional(),
  blocked: z.string().nullable(),
});

let product: ProductLab;
let log: DecisionLog;
/** The decisions during the present test, such as `VM_STARTED vm1`. */
let decisions: string[] = [];

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("guests with rules", { timeout: 400_000 }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("guest-health", { ...SIDE_BY_SIDE, guests: 3 });
    const images = guestImageDirectory(product.lab.record());
    const withDevices = (devices: string, number: number) =>
      domainXml(guestOf(number)).replace("</devices>", `${devices}</devices>`);
    const definitions = {
      vm1: withDevices("<watchdog model='ib700' action='reset'/>", 1).replace(
        "<on_reboot>destroy",
        "<on_reboot>restart",
      ),
      vm2: withDevices("<panic model='isa'/><watchdog model='ib700' action='poweroff'/>", 2).replace(
        "<on_crash>destroy",
        "<on_crash>preserve",
      ),
      vm3: await guestWithAgent(images, guestOf(3)),
    };
    for (const [name, xml] of Object.entries(definitions)) writeFileSync(join(images, `${name}.xml`), xml);
    log = new DecisionLog(product.lab);
    log.listen(({ code, facts }) => decisions.push(`${code} ${String(facts["vm"])}`));
    await product.converged();
    const probe = (number: number) =>
      `--probe http://${guestOf(number).address}/ --probe-timeout 6s --on-failure restart`;
    await product.shell(
      2,
      `quorate config show | sed 's/^machines {/&\\nshutdown_grace: 3000/' > /tmp/new.conf && quorate config apply /tmp/new.conf &&
      quorate vm define --stopped ${FILES}/vm?.xml && quorate vm policy vm1 ${probe(1)} &&
      quorate vm policy vm2 ${probe(2)} --after vm1 --on-shutdown stay-off --max-restarts 2 &&
      quorate vm policy vm3 --probe agent --after vm2`,
    );
  }, 200_000);

  afterAll(async () => {
    log?.stop();
    await product?.down();
  });

  beforeEach(({ onTestFailed }) => {
    decisions = [];
    onTestFailed(async () => {
      process.stderr.write(`${decisions.join("\n")}\n${(await product.quorate(2, "vm", "list")).stdout}`);
    });
  });

  const IN_ORDER = ["vm1", "vm2", "vm3"].flatMap((vm) => [`VM_STARTED ${vm}`, `VM_READY ${vm}`]);

  it("start in order, the last one with a probe of its agent", async () => {
    await product.shell(4, "quorate vm start --all");
    await expect.poll(() => decided("STARTED|READY"), POLL).toEqual(IN_ORDER);
    expect(await product.shell(8, "quorate vm list")).toMatch(/^vm3 .* running +ready /m);
  });

  it("are not restarted while their agent has frozen the file systems", async () => {
    await onHostOf("vm3", "virsh domfsfreeze vm3");
    // vm3 has no network, so vm2 stands in for its server.
    await product.shell(
      2,
      `quorate vm policy vm3 --probe-timeout 3s --on-failure restart --probe tcp://${guestOf(2).address}:80`,
    );
    await expect.poll(() => lineOf("vm3"), POLL).toMatchObject(READY);
    await product.shell(2, "quorate vm stop vm2");
    await expect.poll(async () => (await lineOf("vm3")).restartHold, POLL).toContain("frozen");
    await product.shell(2, "quorate vm policy vm3 --probe agent && quorate vm start vm2");
    await expect.poll(() => lineOf("vm3"), POLL).toMatchObject(READY);
    await onHostOf("vm3", "virsh domfsthaw vm3");
    await expect.poll(() => lineOf("vm2"), POLL).toMatchObject(READY);
    expect(decided("RESTARTED")).toEqual([]);
  });

  it("are not restarted for a mistyped probe", async () => {
    await product.shell(2, `quorate vm policy vm3 --probe tcp://${guestOf(1).address}:81 --probe-grace 3s`);
    await expect.poll(async () => (await lineOf("vm3")).restartHold, POLL).toContain("never passed");
    await product.until(8, ({ degraded }) => degraded.some(({ code }) => code === "guest_failed"));
    await product.shell(2, "quorate vm policy vm3 --probe agent --probe-grace default");
    await product.converged();
    expect(decided("RESTARTED")).toEqual([]);
  });

  it("are restarted after a hang, but not before their backup has ended", async () => {
    const backup = `<domainbackup mode='pull'><server transport='unix' socket='/tmp/backup.sock'/>
      <disks><disk name='vda' type='file'><scratch file='/tmp/scratch.qcow2'/></disk></disks></domainbackup>`;
    await onHostOf("vm1", `echo "${backup}" > /tmp/backup.xml && virsh backup-begin vm1 /tmp/backup.xml`);
    await product.shell(2, `curl -s http://${guestOf(1).address}/hang || true`);
    await expect.poll(async () => (await lineOf("vm1")).restartHold, POLL).toContain("Backup");
    expect(decided("RESTARTED")).toEqual([]);
    await onHostOf("vm1", "virsh domjobabort vm1");
    await expect
      .poll(() => decided("RESTARTED|READY"), POLL)
      .toEqual(["VM_GUEST_RESTARTED vm1", "VM_READY vm1"]);
    expect(await product.shell(4, "quorate why vm:vm1")).toMatch(/probe.*was ready/s);
  });

  it("get their time to boot again when their watchdog resets them", async () => {
    await writePort("vm1", "0x443 0xf");
    const expected = ["VM_GUEST_RESET vm1", "VM_BOOTING vm1", "VM_READY vm1"];
    await expect.poll(() => decided("RESET|RESTARTED|BOOTING|READY"), POLL).toEqual(expected);
  });

  it("stay off after their own shutdown", async () => {
    await onHostOf("vm2", "virsh shutdown vm2");
    await expect.poll(() => lineOf("vm2"), POLL).toMatchObject({ state: "stopped", wanted: "stopped" });
    await product.converged();
    await product.shell(8, "quorate vm start vm2");
    await expect.poll(() => decided("STAYS_OFF|STARTED|READY"), POLL).toHaveLength(3);
  });

  it("are restarted after a panic and after their watchdog, until that is a crash loop", async () => {
    for (const [index, port] of ["0x505 1", "0x443 0xf"].entries()) {
      await writePort("vm2", port);
      await expect.poll(() => decided("READY"), POLL).toHaveLength(index + 1);
    }
    await writePort("vm2", "0x505 1");
    await expect
      .poll(() => lineOf("vm2"), POLL)
      .toMatchObject({ state: "crashed", isCrashLoop: true, restarts: 2 });
    const { restartHold = "" } = await lineOf("vm2");
    await product.shell(4, restartHold.slice(restartHold.indexOf("quorate vm")));
    await expect.poll(() => lineOf("vm2"), POLL).toMatchObject(READY);
  });

  it("start in order after a blackout", async () => {
    await Promise.all(product.ids.map((id) => product.lab.kill(id)));
    await Promise.all(product.ids.map((id) => product.lab.start(id)));
    await expect.poll(() => decided("STARTED|READY"), POLL).toEqual(IN_ORDER);
  });

  it("shut down in the reverse order", async () => {
    await product.shell(4, "quorate vm stop --all");
    await expect
      .poll(() => decided("SHUTTING_DOWN"), POLL)
      .toEqual(["vm3", "vm2", "vm1"].map((vm) => `VM_SHUTTING_DOWN ${vm}`));
    // vm3 ignores the power button, so the others must have waited for its end.
    expect(decided("ENDED_HARD|SHUTTING_DOWN")[1]).toBe("VM_ENDED_HARD vm3");
  });
});

function decided(codes: string): string[] {
  return decisions.filter((each) => new RegExp(`^VM_(GUEST_)?(${codes}) `).test(each));
}

async function lineOf(vm: string) {
  return LineSchema.parse(JSON.parse(await product.shell(4, `quorate vm show ${vm} --json`)));
}

async function onHostOf(vm: string, script: string): Promise<string> {
  return product.shell((await lineOf(vm)).node ?? 0, script);
}

/** Writes to a device's I/O port, as a guest's driver would. */
function writePort(vm: string, portAndValue: string): Promise<string> {
  return onHostOf(vm, `virsh qemu-monitor-command ${vm} --hmp 'o /b ${portAndValue}' || true`);
}
