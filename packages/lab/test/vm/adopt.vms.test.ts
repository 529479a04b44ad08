/** `vm adopt` of running VMs that stay where they are (ADR 116). */
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { nbdDiskXml } from "../../src/guest/devices-xml.ts";
import { domainXml, guestOf, STORAGE_ADDRESS } from "../../src/guest/guests.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";
import { bootNameOf } from "../support/boot-name.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";

const POLL = { timeout: LIMIT_MS, interval: 500 };
const IMAGES = "/var/lib/libvirt/images";
const LOCAL = "büro";
const OWN_USER = "<seclabel type='static'";
const OVMF =
  "<loader readonly='yes' type='pflash'>/usr/share/OVMF/OVMF_CODE_4M.fd</loader><nvram template='/usr/share/OVMF/OVMF_VARS_4M.fd'/>";
const TPM = "<tpm model='tpm-crb'><backend type='emulator' version='2.0'/></tpm>";

const fileDisk = (path: string) =>
  `<disk type='file'><driver name='qemu' type='qcow2'/><source file='${path}'/><target dev='vda' bus='virtio'/></disk>`;

/** The lab's guest, with a backing file and a medium like those of a cloud image. */
function localGuest(): string {
  const guest = guestOf(1);
  const medium = `<disk type='file' device='cdrom'><source file='${IMAGES}/seed.iso'/><target dev='hda'/></disk>`;
  return domainXml(guest)
    .replace(`<name>${guest.name}<`, `<name>${LOCAL}<`)
    .replace(
      nbdDiskXml(guest.name, STORAGE_ADDRESS, guest.diskPort),
      fileDisk(`${IMAGES}/top.qcow2`) + medium,
    );
}

const emptyVm = (name: string, disk: string) =>
  `<domain type='qemu'><name>${name}</name><memory>16384</memory><os><type>hvm</type></os><devices>${fileDisk(disk)}</devices></domain>`;

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("vm adopt in place", { timeout: 300_000 }, () => {
  let product: ProductLab;
  // Unlike /tmp, this directory is the same on all lab hosts.
  let shared = "";
  const on = (node: number, script: string) => product.shell(node, script).then((text) => text.trim());
  const said = (node: number, script: string) => on(node, `{ ${script}; } 2>&1 || true`);
  const pidOf = (vm: string) => on(2, `cat /run/libvirt/qemu/${vm}.pid`);
  const lineOf = async (vm: string): Promise<unknown> =>
    JSON.parse(await on(4, `quorate vm show ${vm} --json`));
  const startByLibvirt = (name: string, xml: string) =>
    on(
      2,
      `cat > /tmp/vm.xml <<'END'\n${xml}\nEND\nvirsh -q define /tmp/vm.xml && virsh -q autostart ${name} && virsh -q start ${name}`,
    );

  async function adoptInPlace(vm: string): Promise<void> {
    const pid = await pidOf(vm);
    expect(await on(2, `quorate vm adopt ${vm} --yes`)).toContain("where it is");
    await expect.poll(() => lineOf(vm), POLL).toMatchObject({ node: 2, state: "running", troubles: [] });
    expect(await on(2, "virsh list --all --autostart --name")).toBe("");
    expect(await on(2, `quorate vm adopt ${vm} --yes`)).toContain("already");
    expect(await pidOf(vm)).toBe(pid);
  }

  beforeAll(async () => {
    shared = mkdtempSync("/var/tmp/quorate-shared-");
    chmodSync(shared, 0o755);
    product = await ProductLab.up("adopt", { ...SIDE_BY_SIDE, guests: 2 });
    await product.converged();
    await on(
      2,
      `quorate config show | sed 's,^machines {,&\\nshared_mount {\\npath: ${shared}\\n},' > /tmp/new.conf
      quorate config apply /tmp/new.conf && mkdir -p ${IMAGES}`,
    );
  });
  afterAll(async () => {
    rmSync(shared, { recursive: true, force: true });
    await product.down();
  });

  it("removes libvirt's definition if Quorate does not follow libvirt's tools", async () => {
    await on(
      2,
      `quorate config set libvirt_tools=ignore && qemu-img create -f qcow2 ${IMAGES}/plain.qcow2 8M`,
    );
    await startByLibvirt("plain", emptyVm("plain", `${IMAGES}/plain.qcow2`));
    await adoptInPlace("plain");
    expect(await on(2, "virsh list --all --persistent --name")).toBe("");
  });

  it("leaves that definition for a VM with UEFI and a TPM, whose state outlasts its process", async () => {
    await on(2, `qemu-img create -f qcow2 ${IMAGES}/sealed.qcow2 8M`);
    const xml = emptyVm("sealed", `${IMAGES}/sealed.qcow2`)
      .replace("</os>", `${OVMF}$&<features><acpi/></features>`)
      .replace("</devices>", `${TPM}$&`);
    await startByLibvirt("sealed", xml);
    const pid = await pidOf("sealed");
    expect(await on(2, "quorate vm adopt sealed --yes")).toContain("keeps its own definition");
    const stored = () => said(4, "cat /var/lib/quorate/machines/firmware/*.state");
    await expect.poll(stored, POLL).toMatch(/^(?=.*sealed_VARS)(?=.*permall)/s);
    expect(await pidOf("sealed")).toBe(pid);
    await on(4, "quorate vm forget sealed --force --yes");
    expect(await on(2, "find /var/lib/libvirt/swtpm -name '*.permall'")).not.toBe("");
    await on(2, "virsh undefine sealed --nvram");
  });

  it("leaves it for a VM with a checkpoint, which outlasts its process too", async () => {
    await on(2, `qemu-img create -f qcow2 ${IMAGES}/saved.qcow2 8M`);
    await startByLibvirt("saved", emptyVm("saved", `${IMAGES}/saved.qcow2`));
    await on(2, "virsh checkpoint-create-as saved nightly && quorate vm adopt saved --yes");
    await on(4, "quorate vm forget saved --force --yes");
    expect(await on(2, "virsh checkpoint-list saved --name")).toBe("nightly");
    await on(2, "virsh undefine saved --checkpoints-metadata");
  });

  it("takes a forgotten VM's name", async () => {
    await on(4, "quorate vm forget plain --force --yes && quorate config set libvirt_tools=follow");
    await expect.poll(() => said(2, "virsh list --all --name"), POLL).toBe("");
    await expect
      .poll(
        () =>
          startByLibvirt("plain", emptyVm("plain", `${IMAGES}/plain.qcow2`)).then(
            () => true,
            () => false,
          ),
        POLL,
      )
      .toBe(true);
    await adoptInPlace("plain");
  });

  it("keeps a guest with a backing file, a medium and a snapshot running, also through a crash of Quorate", async () => {
    await on(
      2,
      `cd ${IMAGES} && qemu-img create -f qcow2 base.qcow2 64M && truncate -s 64K seed.iso &&
      qemu-img create -f qcow2 -b ${IMAGES}/base.qcow2 -F qcow2 top.qcow2`,
    );
    await startByLibvirt(LOCAL, localGuest());
    const boot = await bootNameOf(product, 1);
    await on(2, `virsh snapshot-create-as ${LOCAL} before`);
    await adoptInPlace(LOCAL);
    await expect.poll(() => on(2, `virsh dumpxml --inactive ${LOCAL}`), POLL).toContain(OWN_USER);
    await on(2, "kill -KILL $(cut -d' ' -f1 /run/quorate/pids/failover-actuator.pid)");
    await product.converged();
    expect(await on(4, "quorate vm list")).toMatch(/^büro .* running .* no: local disk$/m);
    expect(await on(2, `virsh snapshot-list ${LOCAL} --name`)).toBe("before");
    expect(await bootNameOf(product, 1)).toBe(boot);
  });

  it("hands it back while it runs, and takes libvirt's next process of it", async () => {
    const pid = await pidOf(LOCAL);
    await on(4, `quorate vm release ${LOCAL} --yes`);
    expect(await pidOf(LOCAL)).toBe(pid);
    expect(await on(2, `virsh dumpxml --inactive ${LOCAL}`)).not.toContain(OWN_USER);
    await on(2, `virsh destroy ${LOCAL} && virsh start ${LOCAL}`);
    const boot = await bootNameOf(product, 1);
    await expect.poll(() => said(4, "quorate vm list"), POLL).not.toContain(`${LOCAL}: released to`);
    await adoptInPlace(LOCAL);
    expect(await bootNameOf(product, 1)).toBe(boot);
  });

  it("gives it a user of its own at its next start", async () => {
    await on(4, `quorate vm restart ${LOCAL} --force`);
    expect(await on(2, `virsh dumpxml ${LOCAL}`)).toContain(OWN_USER);
    expect(await on(2, `virsh snapshot-list ${LOCAL} --name`)).toBe("before");
    await bootNameOf(product, 1);
  });

  it("moves a VM on an isolated network only after the setting that the refusal names", async () => {
    for (const node of product.ids)
      await on(
        node,
        "echo '<network><name>lonely</name></network>' > /tmp/net.xml && virsh net-create /tmp/net.xml",
      );
    const nic = "<interface type='network'><source network='lonely'/><model type='virtio'/></interface>";
    // The gate refuses the storage to libvirt's user, unless a released VM needs it.
    const xml = domainXml(guestOf(2)).replace("<serial type", `${nic}$&`);
    await on(
      2,
      `quorate vm define --stopped - <<'END'\n${xml}\nEND\nquorate vm release vm2 --yes && virsh start vm2`,
    );
    const boot = await bootNameOf(product, 2);
    await adoptInPlace("vm2");
    await expect.poll(() => on(4, "quorate vm list"), POLL).toMatch(/^vm2 .* runs on +no: local network$/m);
    const setting = "quorate vm policy vm2 --leave-network yes";
    expect(await said(4, "quorate vm move vm2 4")).toContain(setting);
    await on(4, setting);
    await on(2, "quorate vm adopt vm2 --yes");
    await expect.poll(() => on(4, "quorate vm list"), POLL).toMatch(/^vm2 +[48] .* yes$/m);
    expect(await bootNameOf(product, 2)).toBe(boot);
  });

  it("takes a VM in a shared_mount, and live-migrates it with libvirt's user", async () => {
    await on(2, `qemu-img create -f qcow2 ${shared}/common.qcow2 8M`);
    await startByLibvirt("common", emptyVm("common", `${shared}/common.qcow2`));
    await adoptInPlace("common");
    await on(4, "quorate vm move common 4");
    expect(await on(4, "virsh dumpxml common")).not.toContain(OWN_USER);
    await expect
      .poll(() => lineOf("common"), POLL)
      .toMatchObject({ node: 4, state: "running", troubles: [] });
  });
});
