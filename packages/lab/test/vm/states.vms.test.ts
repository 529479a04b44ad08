import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import { DEFINITION_DIRECTORY, tinyDomainXml } from "../../src/guest/guests.ts";
import { guestImageDirectory } from "../../src/host.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";
import { FILL_DISK, FREE_DISK, onSmallDisks } from "../support/small-disks.ts";

const TINY = "Home Server 1";
const POLL = { timeout: LIMIT_MS, interval: 500 };

/** This VM has no guest. The test writes to its devices' I/O ports as a guest's drivers would. */
const TINY_XML = tinyDomainXml("tiny", 2)
  .replace("<name>tiny", `<name>${TINY}`)
  .replace("<vcpu>1", "<maxMemory slots='2' unit='MiB'>1024</maxMemory><vcpu current='1'>2")
  .replace("</cpu>", "<numa><cell id='0' cpus='0-1' memory='16' unit='MiB'/></numa></cpu>")
  .replace("<on_crash>destroy", "<on_crash>preserve")
  .replace("</devices>", "<panic model='isa'/><watchdog model='ib700' action='pause'/></devices>");
const DIMM = "<memory model='dimm'><target><size unit='MiB'>128</size><node>0</node></target></memory>";

const LineSchema = z.object({
  vm: z.string(),
  node: z.int().nullable(),
  state: z.string(),
  memoryMib: z.int(),
  troubles: z.array(z.string()),
  ends: z.int().optional(),
  copies: z.array(z.object({ state: z.string() })),
});

let product: ProductLab;

// The VM is an x86 PC.
describe.runIf(process.arch === "x64")("VMs with blanks in their names", { timeout: 300_000 }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("vm-states", { ...SIDE_BY_SIDE, guests: 1 }, onSmallDisks);
    const images = guestImageDirectory(product.lab.record());
    for (const [name, xml] of Object.entries({ tiny: TINY_XML, dimm: DIMM }))
      writeFileSync(join(images, `${name}.xml`), xml);
    await product.converged();
    await product.shell(
      2,
      `truncate -s 1M ${DEFINITION_DIRECTORY}/tiny.raw && chmod 666 ${DEFINITION_DIRECTORY}/tiny.raw`,
    );
    await product.shell(2, "cd /var/lib/quorate-guests && quorate vm define tiny.xml");
  });

  afterAll(() => product.down());

  it("are listed with the memory and CPUs that were added at run time", async () => {
    await expect
      .poll(() => lineOf(TINY), POLL)
      .toMatchObject({ state: "running", memoryMib: 16, troubles: [] });
    await product.shell(
      2,
      `virsh setvcpus '${TINY}' 2 --live && virsh attach-device '${TINY}' /var/lib/quorate-guests/dimm.xml --live`,
    );
    const troubles = [expect.stringContaining("memory (128 MiB)"), expect.stringContaining("a CPU")];
    await expect.poll(() => lineOf(TINY), POLL).toMatchObject({ memoryMib: 144, troubles });
  });

  it("stay crashed after a panic, and paused after their watchdog, until the hint is typed", async () => {
    for (const [port, state, text, libvirt] of [
      ["0x505 1", "crashed", "panicked", "crashed (panicked)"],
      ["0x443 0xf", "paused", "<watchdog>", "paused (watchdog)"],
    ] as const) {
      await writePort(port);
      await expect.poll(() => lineOf(TINY), POLL).toMatchObject({ state });
      const problem = (await lineOf(TINY))?.troubles[0] ?? "";
      expect(problem).toContain(text);
      await product.until(8, ({ degraded }) =>
        degraded.some(({ code, message }) => code === "machine_waits" && message.includes(text)),
      );
      expect(await product.shell(2, `virsh -q domstate '${TINY}' --reason`)).toContain(libvirt);
      await product.shell(2, problem.slice(problem.indexOf("quorate vm ")));
      await expect.poll(() => lineOf(TINY), POLL).toMatchObject({ state: "running", memoryMib: 16 });
    }
  });

  it("are stopped at once when they have crashed", async () => {
    await writePort("0x505 1");
    await expect.poll(() => lineOf(TINY), POLL).toMatchObject({ state: "crashed" });
    await product.shell(4, `quorate vm stop '${TINY}'`);
    await expect.poll(() => lineOf(TINY), POLL).toMatchObject({ state: "stopped" });
  });

  it("are reported as replaced by a definition with another UUID or disk", async () => {
    const define = async (change: string) => {
      const script = `sed '${change}' /var/lib/quorate-guests/tiny.xml > /tmp/other.xml && quorate vm define --stopped --json /tmp/other.xml`;
      return z
        .object({ replaces: z.array(z.string()).default([]) })
        .parse(JSON.parse(await product.shell(2, script))).replaces;
    };
    const both = [expect.stringContaining("the UUID"), expect.stringContaining(".raw")];
    expect(await define("s/preserve/restart/")).toEqual([]);
    expect(await define("s/-a000-/-b000-/; s/tiny.raw/other.raw/")).toEqual(both);
    expect(await define("")).toEqual(both);
  });

  it("are renamed in libvirt too, where it keeps their domain", async () => {
    const inactiveDomains = () => product.shell(2, "virsh -q list --inactive --name");
    await product.shell(2, "virsh define /var/lib/quorate-guests/tiny.xml");
    for (const [from, to] of [
      [TINY, "tiny"],
      ["tiny", TINY],
    ]) {
      await product.shell(4, `quorate vm rename '${from}' '${to}'`);
      expect((await inactiveDomains()).trim()).toBe(to);
    }
    await product.shell(2, `virsh undefine '${TINY}'`);
  });

  it.each([
    ["restart", "VM_GUEST_RESET"],
    ["destroy", "VM_(GUEST_RESET|ENDED)"],
  ])("report a panic with on_crash restart and on_reboot %s", async (onReboot, code) => {
    const change = `s/preserve/restart/; s/<on_reboot>[a-z]*/<on_reboot>${onReboot}/`;
    await product.shell(
      2,
      `sed '${change}' /var/lib/quorate-guests/tiny.xml > /tmp/tiny.xml && quorate vm define /tmp/tiny.xml && quorate vm start '${TINY}'`,
    );
    await expect.poll(() => lineOf(TINY), POLL).toMatchObject({ state: "running" });
    const named = async () =>
      Number(await product.shell(2, `quorate log --json | grep -cE '"code":"${code}".*panicked' || true`));
    const before = await named();
    await writePort("0x505 1");
    await expect.poll(named, POLL).toBeGreaterThan(before);
    // It has no guest that could shut down.
    await product.shell(2, `quorate vm stop --force '${TINY}'`);
  });

  it("are started again after a panic that ends them, and stay degraded when that repeats", async () => {
    await product.shell(
      2,
      `sed s/preserve/destroy/ /var/lib/quorate-guests/tiny.xml > /tmp/tiny.xml && quorate vm define /tmp/tiny.xml && quorate vm start '${TINY}'`,
    );
    const id = () => product.shell(2, `virsh -q domid '${TINY}' || true`);
    for (let ends = 0; ends < 3; ends += 1) {
      await expect.poll(() => lineOf(TINY), POLL).toMatchObject({ state: "running" });
      const before = await id();
      await writePort("0x505 1");
      await expect.poll(async () => ["", before.trim()].includes((await id()).trim()), POLL).toBe(false);
    }
    // An exit during the previous test may be counted too.
    const ends = expect.toSatisfy((count: number) => count >= 3);
    await expect.poll(() => lineOf(TINY), POLL).toMatchObject({ state: "running", ends });
    await product.until(8, ({ degraded }) => degraded.some(({ code }) => code === "machine_keeps_ending"));
    expect(await product.shell(4, `quorate why '${TINY}'`)).toContain("panicked");
  });

  it("start again on a host whose state disk is full, also after the failover-actuator has restarted", async () => {
    writeFileSync(join(guestImageDirectory(product.lab.record()), "local.xml"), tinyDomainXml("local", 4));
    await product.shell(
      8,
      `cd ${DEFINITION_DIRECTORY} && truncate -s 1M local.raw && chmod 666 local.raw && quorate vm define /var/lib/quorate-guests/local.xml`,
    );
    await expect.poll(() => lineOf("local"), POLL).toMatchObject({ state: "running", node: 8 });
    await product.shell(8, FILL_DISK);
    await product.until(8, ({ degraded }) => degraded.some(({ code }) => code === "DISK_FULL"));
    await crashAndReturn(8, "local");
    await product.lab.signalNamed(8, "failover-actuator", "SIGKILL");
    await crashAndReturn(8, "local");
    await product.shell(8, `${FREE_DISK}; quorate vm stop --force local`);
    await product.until(8, ({ degraded }) => degraded.every(({ code }) => code !== "DISK_FULL"));
  });

  it("start elsewhere after a crash on a host that cannot write its records, which can then be drained", async () => {
    await product.shell(8, `quorate vm define --node 8 ${DEFINITION_DIRECTORY}/vm1.xml`);
    await expect.poll(() => lineOf("vm1"), POLL).toMatchObject({ state: "running", node: 8 });
    // A file system that copies on write has no use for the spare either.
    await product.shell(
      8,
      `rm /var/lib/quorate/machines/records.state.spare?; ${FILL_DISK}; kill -KILL "$(cat /run/libvirt/qemu/vm1.pid)"`,
    );
    const elsewhere = { state: "running", node: expect.toBeOneOf([2, 4]) };
    await expect.poll(() => lineOf("vm1"), POLL).toMatchObject(elsewhere);
    await product.shell(4, "quorate node drain 8 --for 1h --leave-local");
    await product.shell(8, FREE_DISK);
    await product.shell(4, "quorate node undrain 8");
  });

  it("leave a host the memory that it uses itself, until the refusal's remedy is typed", async () => {
    // The lab's hosts share this computer's memory, so only a VM that wants all of it is refused for certain.
    const { hosts } = JSON.parse(await product.shell(8, "quorate vm list --json"));
    const xml = tinyDomainXml("huge", 3).replace(">16<", `>${hosts[0].memoryMib - 16}<`);
    writeFileSync(join(guestImageDirectory(product.lab.record()), "huge.xml"), xml);
    await product.shell(
      8,
      `cd ${DEFINITION_DIRECTORY} && truncate -s 1M huge.raw && chmod 666 huge.raw && quorate vm define /var/lib/quorate-guests/huge.xml`,
    );
    const refusal = () => product.shell(4, "quorate vm show huge");
    await expect.poll(refusal, POLL).toMatch(/\d+ MiB needed, \d+ MiB free: .* for the host/);
    // Other labs change the figure, and with it the remedy.
    const afterRemedy = async () => {
      const [command] = /quorate config set memory_percent=\d+/.exec(await refusal()) ?? [];
      if (command !== undefined) await product.shell(4, command);
      return lineOf("huge");
    };
    await expect.poll(afterRemedy, POLL).toMatchObject({ state: "running" });
    await product.shell(4, "quorate config set memory_percent=1");
    const id = async () => (await product.shell(8, "virsh -q domid huge || true")).trim();
    const before = await id();
    await product.shell(8, 'kill -KILL "$(cat /run/libvirt/qemu/huge.pid)"');
    await expect.poll(async () => ["", before].includes(await id()), POLL).toBe(false);
    await product.shell(4, "quorate vm stop --force huge");
    await expect.poll(() => lineOf("huge"), POLL).toMatchObject({ state: "stopped" });
    await product.shell(4, "quorate vm rename huge large && quorate vm start large");
    await expect.poll(() => lineOf("large"), POLL).toMatchObject({ state: "running", node: 8 });
    await product.shell(4, "quorate config set memory_percent=default");
  });

  it("are unknown when an unfenced host dies, and down once it is confirmed off", async () => {
    await product.lab.kill(2);
    await expect
      .poll(() => lineOf(TINY), POLL)
      .toMatchObject({ state: "unknown", copies: [{ state: "unknown" }] });
    await product.until(8, ({ degraded }) => degraded.some(({ code }) => code === "machine_waits"));
    const confirmed = async () => (await product.quorate(4, "node", "confirm-off", "2", "--yes")).code;
    await expect.poll(confirmed, POLL).toBe(0);
    await expect.poll(() => lineOf(TINY), POLL).toMatchObject({ state: "down", copies: [{ state: "down" }] });
  });
});

async function lineOf(vm: string) {
  const { code, stdout } = await product.quorate(4, "vm", "show", vm, "--json");
  return code === 0 ? LineSchema.parse(JSON.parse(stdout)) : null;
}

async function crashAndReturn(node: number, vm: string): Promise<void> {
  const id = async () => (await product.shell(node, `virsh -q domid ${vm} || true`)).trim();
  const before = await id();
  await product.shell(node, `kill -KILL "$(cat /run/libvirt/qemu/${vm}.pid)"`);
  await expect.poll(async () => ["", before].includes(await id()), POLL).toBe(false);
  await expect.poll(() => lineOf(vm), POLL).toMatchObject({ state: "running", node });
}

function writePort(portAndValue: string): Promise<string> {
  return product.shell(2, `virsh qemu-monitor-command '${TINY}' --hmp 'o /b ${portAndValue}' || true`);
}
