import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { defineGuests, readVms } from "../../src/guest/managed-vms.ts";
import { buildInitrd } from "../../src/guest/image.ts";
import { DEFINITION_DIRECTORY } from "../../src/guest/guests.ts";
import { hostDir } from "../../src/host.ts";
import { ASSETS } from "../../src/paths.ts";
import type { LabPlan } from "../../src/plan.ts";
import { poll } from "../../src/processes.ts";
import { ProductLab } from "../product-lab.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";
import { ROOT } from "../stand-in-plan.ts";

const POLL = { timeout: 150_000, interval: 500 };
const INITRD = "/var/lib/libvirt/firmware-initrd";
const OVMF =
  "<loader readonly='yes' type='pflash'>/usr/share/OVMF/OVMF_CODE_4M.fd</loader><nvram template='/usr/share/OVMF/OVMF_VARS_4M.fd'/>";
/** With one PCR bank instead of four, the emulated CPU hashes the kernel only once. */
const TPM =
  "<tpm model='tpm-crb'><backend type='emulator' version='2.0'><active_pcr_banks><sha256/></active_pcr_banks></backend></tpm>";
const CHANGES = `s|<initrd>.*</initrd>|<initrd>${INITRD}</initrd>${OVMF}|; s|>96<|>256<|; s|<serial type|${TPM}&|`;

/** The manual asks for this setting. Debian creates the group with udev, which this computer may lack. */
const PREPARE_HOST = `getent group kvm || echo 'kvm:x:64056:' >> /etc/group
echo 'swtpm_group = "kvm"' >> /etc/libvirt/qemu.conf
kill "$(cat /run/libvirtd.pid)"`;

/** The guest has no power button, so a stop would wait for the whole grace period. */
const withShortGrace = (plan: LabPlan): LabPlan => ({
  ...plan,
  hosts: plan.hosts.map(({ program, ...host }) => ({
    ...host,
    program: {
      ...program,
      configuration: program.configuration.replace("machines {", "$&\n\tshutdown_grace: 0"),
    },
  })),
});

let product: ProductLab;

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("a guest with OVMF and swtpm", { timeout: 400_000 }, () => {
  let [first, second, third] = [0, 0, 0];
  let value = "";

  beforeAll(async () => {
    product = await ProductLab.up("firmware", { ...SIDE_BY_SIDE, guests: 1 }, withShortGrace);
    const init = readFileSync(join(ASSETS, "firmware-guest.pl"));
    const initrd = await buildInitrd(ROOT, { init, modules: ["efivarfs"], programs: ["perl"], files: [] });
    await product.converged();
    [first = 0, second = 0, third = 0] = product.ids;
    for (const id of product.ids)
      writeFileSync(join(directoryOf(id), "libvirt/lib", basename(INITRD)), initrd);
    for (const id of [first, second]) await product.shell(id, PREPARE_HOST);
    await product.shell(first, `sed -i "${CHANGES}" ${DEFINITION_DIRECTORY}/vm1.xml`);
    await defineGuests(product.lab, first, [first], POLL.timeout);
  }, 240_000);

  afterAll(() => product.down());

  it("reads its UEFI variable and unseals its secret on another host after a power cut", async () => {
    const boot = await nextBoot();
    expect(boot).toMatchObject({ host: first, variable: "none", secret: "none" });
    // A backup makes the host read the files at once, which otherwise takes up to a second.
    await succeed(second, "backup", "/tmp/backup");
    await expect.poll(() => succeed(second, "vm", "list"), POLL).toMatch(/^vm1 .* yes$/m);
    await expect
      .poll(() => succeed(second, "vm", "list"), POLL)
      .toContain(`node ${third} lacks the setting swtpm_group`);
    await product.lab.kill(first);
    await expect.poll(async () => (await readVms(product.lab, second))?.[0]?.node, POLL).toBe(second);
    await product.shell(third, PREPARE_HOST);
    const after = await nextBoot();
    expect(after).toMatchObject({ host: second, variable: boot.wrote, secret: boot.wrote });
    value = after.wrote;
  });

  it("keeps both over a live migration, a rename, and a restore from a backup", async () => {
    await expect.poll(() => succeed(second, "vm", "list"), POLL).not.toContain("swtpm_group");
    await succeed(second, "vm", "move", "vm1", String(third));
    await succeed(second, "vm", "stop", "vm1");
    // A rename is refused until the VM's process and its connections are gone.
    const rename = () => product.quorate(second, "vm", "rename", "vm1", "www");
    await expect.poll(rename, POLL).toMatchObject({ code: 0 });
    expect(await succeed(second, "vm", "dumpxml", "www")).toContain("www_VARS.fd");
    await succeed(second, "backup", "/tmp/backup");
    await succeed(second, "vm", "forget", "www");
    for (const id of [second, third])
      await product.shell(
        id,
        "rm -rf /var/lib/quorate/machines/firmware /var/lib/libvirt/swtpm /var/lib/libvirt/qemu/nvram/*",
      );
    // The first host is still without power, so it cannot say that it does not run the VM.
    expect((await product.quorate(second, "restore", "/tmp/backup", "--json")).stdout).toContain("UNSAFE");
    await succeed(second, "restore", "/tmp/backup", "--force");
    await succeed(second, "vm", "start", "www");
    const boot = await nextBoot();
    expect(boot).toMatchObject({ variable: value, secret: value });
    value = boot.wrote;
  });

  it("keeps both when a tool deletes them with the domain", async () => {
    await succeed(second, "config", "set", "libvirt_tools=follow");
    const host = (await readVms(product.lab, second))?.[0]?.node ?? 0;
    const defined = () => product.shell(host, "virsh list --all --persistent --name");
    await expect.poll(defined, POLL).toContain("www");
    await product.shell(host, "virsh 'destroy www; undefine www --nvram --tpm'");
    await expect.poll(defined, POLL).toContain("www");
    await product.shell(host, "virsh start www");
    expect(await nextBoot()).toMatchObject({ variable: value, secret: value });
  });
});

function directoryOf(id: number): string {
  return hostDir(product.lab.record(), id);
}

const seen = new Set<string>();

/** What the guest prints at its next boot, on whichever host. */
async function nextBoot() {
  const unseen = () =>
    product.ids.flatMap((host) => {
      const file = join(directoryOf(host), "log/guests/vm1.log");
      const lines = (existsSync(file) ? readFileSync(file, "latin1") : "").matchAll(
        /found (\w+) (\w+)[^]*?wrote (\w{8})/g,
      );
      return [...lines].flatMap(([, variable, secret, wrote = ""]) =>
        seen.has(wrote) ? [] : { host, variable, secret, wrote },
      );
    });
  const boot = await poll(() => Promise.resolve(unseen()[0] ?? null), POLL.timeout, POLL.interval);
  if (boot === null) throw new Error(`the guest does not boot\n${product.logTails()}`);
  seen.add(boot.wrote);
  return boot;
}

async function succeed(host: number, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await product.quorate(host, ...args);
  expect(code, stderr).toBe(0);
  return stdout;
}
