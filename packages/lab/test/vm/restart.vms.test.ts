/** The commands that stop and start VMs or hosts, checked against what libvirt has at the moment that they end. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { DEFINITION_DIRECTORY, tinyDomainXml } from "../../src/guest/guests.ts";
import { guestImageDirectory } from "../../src/host.ts";
import { cycleHosts, installPowerScripts } from "../../src/soak/power.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";
import { bootNameOf } from "../support/boot-name.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";

const POLL = { timeout: LIMIT_MS, interval: 500 };
const TINY_FILE = "/var/lib/quorate-guests/tiny.xml";
const BEGIN_RESTART = `rm -f /tmp/out; quorate vm restart tiny > /tmp/out 2>&1 &
until [ -s /tmp/out ]; do sleep 0.1; done`;

let product: ProductLab;

/** Returns the host and libvirt's id of each of the VM's processes. */
async function instances(vm: string): Promise<string[]> {
  const on = async (node: number) => {
    const id = (await product.shell(node, `virsh -q domid ${vm} 2> /dev/null || true`)).trim();
    return id === "" ? [] : [`${node}:${id}`];
  };
  return (await Promise.all([2, 4, 8].map(on))).flat();
}

const otherThan = ([before]: string[]) => [expect.toSatisfy((id) => id !== before)];

// vm1 has a guest. tiny has a local disk and no guest, so it ignores every request to shut down.
describe.runIf(process.arch === "x64")("commands that wait for VMs", { timeout: 300_000 }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("vm-restart", { ...SIDE_BY_SIDE, guests: 1 });
    writeFileSync(join(guestImageDirectory(product.lab.record()), "tiny.xml"), tinyDomainXml("tiny", 2));
    await product.converged();
    const steps = [
      `cd ${DEFINITION_DIRECTORY} && truncate -s 1M tiny.raw && chmod 666 tiny.raw`,
      `quorate vm define --stopped --node 2 vm1.xml ${TINY_FILE}`,
      "quorate vm policy vm1 --probe http://172.31.223.151/",
      "quorate vm policy tiny --after vm1",
    ];
    await product.shell(2, steps.join(" && "));
  });
  afterAll(() => product.down());

  it("start returns when the guest is ready, and names its host", async () => {
    const { node } = JSON.parse(await product.shell(4, "quorate vm start vm1 --wait --json"));
    const shown = JSON.parse(await product.shell(4, "quorate vm show vm1 --json"));
    expect(shown).toMatchObject({ health: { state: "ready" } });
    expect(await instances("vm1")).toEqual([expect.stringMatching(`^${node}:`)]);
  });

  it("leave a guest running that does not shut down, until they are withdrawn or forced", async () => {
    await product.shell(4, "quorate vm start --wait tiny");
    const before = await instances("tiny");
    const stopping = async () => JSON.parse(await product.shell(4, "quorate vm show tiny --json")).stopping;
    for (const command of ["stop", "restart", "forget"]) {
      const waiting = product.quorate(4, "vm", command, "tiny", "--timeout", "6s");
      expect(await waiting).toMatchObject({ code: 69, stderr: expect.stringContaining("still runs") });
      // The time at which a guest would be forced off is too long to wait for.
      expect(await stopping()).toEqual({});
      expect(await product.shell(8, "quorate status || true")).toContain("not stopped yet (tiny)");
      expect(await product.shell(8, "quorate vm start tiny")).toContain("the stop is withdrawn");
      await expect.poll(stopping, POLL).toBeUndefined();
    }
    expect(await instances("tiny")).toEqual(before);
    expect(await product.shell(8, "quorate vm restart --force tiny")).toContain("is being forced off");
    expect(await instances("tiny")).toEqual(otherThan(before));
    expect(JSON.parse(await product.shell(4, "quorate vm stop --force tiny --json"))).toMatchObject({
      forced: true,
    });
    expect(await instances("tiny")).toEqual([]);
    await product.shell(2, "quorate vm policy tiny --shutdown-grace 5s");
  });

  it("restart gives each VM of a start order a new process, with its new definition", async () => {
    await product.shell(4, "quorate vm start --all --wait");
    await product.shell(2, `sed 's/>16</>24</' ${TINY_FILE} | quorate vm define -`);
    const before = [await instances("vm1"), await instances("tiny")];
    expect(await product.shell(8, "quorate vm restart --all")).toMatch(
      /^tiny is being forced off.*shutdown_grace/m,
    );
    expect([await instances("vm1"), await instances("tiny")]).toEqual(before.map(otherThan));
    expect(await product.shell(2, "virsh dominfo tiny")).toContain("24576 KiB");
  });

  it("restart leaves a VM alone that could not start again", async () => {
    const before = await instances("tiny");
    for (const [cause, remedy, text] of [
      ["quorate disarm --for 1h", "quorate arm", "failover is off"],
      [
        `sed 's/>16</>4000000</' ${TINY_FILE} | quorate vm define -`,
        `quorate vm define ${TINY_FILE}`,
        "could not be started again",
      ],
    ] as const) {
      await product.shell(2, cause);
      expect(await product.quorate(4, "vm", "restart", "tiny")).toMatchObject({
        code: 107,
        stderr: expect.stringContaining(text),
      });
      await product.shell(2, remedy);
    }
    expect(await instances("tiny")).toEqual(before);
  });

  it("a restart is finished although the command is killed", async () => {
    const before = await instances("tiny");
    await product.shell(4, `${BEGIN_RESTART}; kill -KILL $!`);
    await product.shell(4, "quorate vm start --wait tiny");
    expect(await instances("tiny")).toEqual(otherThan(before));
  });

  it("a restart happens once although the master changes", async () => {
    const id = async () => Number(await product.shell(2, "virsh -q domid tiny"));
    const before = await id();
    const { leader } = JSON.parse(await product.shell(4, "quorate status --json || true"));
    await product.shell(4, `${BEGIN_RESTART}; quorate master move ${leader === 4 ? 8 : 4} && wait $!`);
    expect(await id()).toBe(before + 1);
  });

  it("a stop overrules a restart, and returns when no process is left", async () => {
    await product.shell(4, `${BEGIN_RESTART}; quorate vm stop --wait tiny`);
    expect(await instances("tiny")).toEqual([]);
  });

  it("node reboot migrates the guest away and back", async () => {
    await installPowerScripts(product.lab);
    const host = Number.parseInt((await instances("vm1")).join());
    const other = host === 4 ? 8 : 4;
    const boot = await bootNameOf(product, 1);
    await product.shell(other, `quorate node reboot ${host} --yes --no-wait`);
    expect(await cycleHosts(product.lab, [host], LIMIT_MS)).toBeUndefined();
    expect(await product.shell(other, "quorate node reboot --follow")).toContain("complete");
    expect(await instances("vm1")).toEqual([expect.stringMatching(`^${host}:`)]);
    expect(await bootNameOf(product, 1)).toBe(boot);
  });

  it("a host that stops while disarmed migrates a paused guest, which stays paused", async () => {
    const host = Number.parseInt((await instances("vm1")).join());
    const boot = await bootNameOf(product, 1);
    await product.shell(host, "quorate disarm --for 5m && virsh suspend vm1");
    await expect.poll(() => product.shell(host, "quorate vm list"), POLL).toMatch(/^vm1 .* paused /m);
    await product.shell(host, "/etc/quorate/power");
    expect(await cycleHosts(product.lab, [host], LIMIT_MS)).toBeUndefined();
    const target = Number.parseInt((await instances("vm1")).join());
    expect(target).not.toBe(host);
    await product.shell(target, "quorate arm");
    await product.until(host, ({ role }) => role === "slave");
    expect(await product.shell(target, "virsh domstate vm1")).toContain("paused");
    await product.shell(target, "virsh resume vm1");
    await product.converged();
    expect(await bootNameOf(product, 1)).toBe(boot);
  });

  it("shutdown powers all hosts off, and afterwards only the VM that ran starts again", async () => {
    const boot = await bootNameOf(product, 1);
    await product.shell(4, "quorate shutdown --yes --within 1m");
    expect(await cycleHosts(product.lab, [2, 4, 8], LIMIT_MS)).toBeUndefined();
    expect(await bootNameOf(product, 1)).not.toBe(boot);
    await product.converged();
    expect([await instances("vm1"), await instances("tiny")]).toEqual([[expect.any(String)], []]);
  });

  it("stop waits for a dead host, and says so", async () => {
    await product.shell(8, "virsh domid vm1 || quorate vm move vm1 8");
    await product.shell(4, "quorate vm policy vm1 --hosts 8 --relocate-after 0");
    await product.lab.kill(8);
    const stop = async () => (await product.quorate(4, "vm", "stop", "vm1", "--timeout", "1s")).stderr;
    await expect.poll(stop, POLL).toContain("has to return and confirm the stop");
    await product.lab.start(8);
    expect(await product.shell(4, "quorate vm stop --wait vm1")).toContain("vm1 is stopped.");
  });

  it("release leaves a running guest to libvirt", async () => {
    await product.shell(4, "quorate vm start --wait vm1");
    const [boot, before] = [await bootNameOf(product, 1), await instances("vm1")];
    await product.shell(4, "quorate vm release vm1 --yes");
    expect(await product.shell(8, "virsh -q list --persistent --name")).toContain("vm1");
    expect((await product.quorate(4, "vm", "show", "vm1")).code).not.toBe(0);
    expect([await bootNameOf(product, 1), await instances("vm1")]).toEqual([boot, before]);
  });
});
