/** `vm release` on NBD and on a local disk. libvirt-tools.storage.test.ts has the other storages and the package. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { DEFINITION_DIRECTORY } from "../../src/guest/guests.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";
import { bootNameOf } from "../support/boot-name.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";

const POLL = { timeout: LIMIT_MS, interval: 500 };
const localVm = (
  name: string,
) => `<domain type='qemu'><name>${name}</name><memory>16384</memory><vcpu>1</vcpu>
<os><type>hvm</type></os><devices><disk type='file'><driver name='qemu' type='qcow2'/>
<source file='/var/lib/libvirt/${name}.qcow2'/><target dev='vda' bus='virtio'/></disk></devices></domain>`;

describe.runIf(process.arch === "x64").each(["follow", "ignore"])(
  "vm release with libvirt_tools: %s",
  (mode) => {
    let product: ProductLab;
    let boot = "";
    const on = (node: number, script: string) => product.shell(node, script).then((text) => text.trim());
    const said = (node: number, script: string) => on(node, `{ ${script}; } 2>&1 || true`);
    const processOf = (vm: string) =>
      on(2, `virsh domstate ${vm} --reason && cat /run/libvirt/qemu/${vm}.pid`);
    const hasPlacement = async (vm: string) =>
      (await said(4, "quorate vm list")).includes(`${vm}: released to`);

    beforeAll(async () => {
      product = await ProductLab.up("release", { ...SIDE_BY_SIDE, guests: 1 });
      await product.converged();
      await on(
        2,
        `quorate config set libvirt_tools=${mode} && quorate vm define --node 2 ${DEFINITION_DIRECTORY}/vm1.xml`,
      );
      for (const name of ["early", "late", "off"])
        await on(
          2,
          `qemu-img create -f qcow2 /var/lib/libvirt/${name}.qcow2 8M && echo "${localVm(name)}" | quorate vm define --stopped -`,
        );
      await on(2, "quorate vm start --wait early late && virsh snapshot-create-as early managed");
    });
    afterAll(() => product.down());

    it("changes nothing without a confirmation", async () => {
      boot = await bootNameOf(product, 1);
      expect(await said(4, "echo n | quorate vm release vm1")).toContain("packet filter");
      expect(JSON.parse(await on(4, "quorate vm show vm1 --json"))).toMatchObject({ unprotected: false });
    });

    it("leaves plain persistent domains on their host, also when it is repeated", async () => {
      await on(4, "quorate vm release --all --yes");
      await on(2, "virsh desc vm1 --config mine");
      expect(await on(8, "quorate vm release vm1 off")).toMatch(
        /vm1 is released already[^]*off is released already/,
      );
      expect(await on(2, "virsh -q list --all --persistent --name | sort | xargs")).toBe(
        "early late off vm1",
      );
      expect(await on(2, "virsh dumpxml --inactive vm1")).not.toMatch(
        /quorate-boot|'qv|<seclabel type='static'/,
      );
      expect(await on(2, "virsh desc vm1 --config")).toBe("mine");
      expect(await on(2, "virsh start off")).toContain("started");
      expect(await on(4, "quorate vm protect --all")).toBe("No VM is unprotected.");
      expect(await said(4, `virsh create ${DEFINITION_DIRECTORY}/vm1.xml`)).toContain("was released");
      await product.converged();
    });

    it("keeps a VM running without a quorum, and through a restart of the node's service", async () => {
      for (const node of [4, 8]) await product.lab.cut(node);
      await expect.poll(() => said(2, "quorate status --json"), POLL).toMatch(/"quorate": ?"no"/);
      await on(2, "kill -KILL $(cut -d' ' -f1 /run/quorate/pids/failover-actuator.pid)");
      expect(await bootNameOf(product, 1)).toBe(boot);
      await product.lab.heal();
      await product.converged();
      expect(await bootNameOf(product, 1)).toBe(boot);
    });

    it("lets libvirt revert a VM, and leaves its new process alone", async () => {
      await on(2, "virsh snapshot-revert early managed");
      const before = await processOf("early");
      await expect.poll(() => hasPlacement("early"), POLL).toBe(false);
      expect(await on(2, "virsh dumpxml early")).not.toContain("<seclabel type='static'");
      expect(await said(4, "quorate vm release --undo early")).toContain("quorate vm adopt early");
      expect(await processOf("early")).toBe(before);
    });

    it("is undone without a restart, and with the edits that were made meanwhile", async () => {
      expect(await said(2, "quorate vm adopt vm1 --yes")).toContain("quorate vm release --undo vm1");
      await on(8, "quorate vm release --undo vm1");
      await expect.poll(() => on(8, "quorate vm dumpxml vm1"), POLL).toContain("mine");
      await on(8, "quorate vm move vm1 4");
      expect(await bootNameOf(product, 1)).toBe(boot);
    });

    it("leaves alone what libvirt starts at boot after a power cut", async () => {
      await on(2, "virsh autostart late");
      expect(await hasPlacement("late")).toBe(true);
      await product.lab.kill(2);
      await expect
        .poll(() => said(4, "timeout 3 quorate vm release late"), POLL)
        .toContain("is away, and late is there");
      expect(await said(4, "quorate vm release vm1 --yes")).toMatch(/^quorate: .* needs all hosts/);
      await product.lab.start(2);
      await expect.poll(() => hasPlacement("late"), POLL).toBe(false);
      await product.converged();
      expect(await processOf("late")).toContain("running (booted)");
    });

    it("manages a released VM again once it is off", async () => {
      await on(2, "quorate vm adopt early --yes && quorate vm start --wait early");
      expect(await on(2, "virsh dumpxml early")).toContain("<seclabel type='static'");
    });

    it("lets a released VM start again on NBD, and closes the gate for libvirt's user once it is adopted", async () => {
      const admitted = () =>
        on(4, `nft list set inet quorate_machines user | grep -c "$(id -u libvirt-qemu) timeout" || true`);
      expect(await admitted()).toBe("0");
      await on(4, "quorate vm release vm1 --yes && virsh destroy vm1");
      await on(4, "kill -KILL $(cut -d' ' -f1 /run/quorate/pids/failover-actuator.pid)");
      await product.converged();
      await on(4, "virsh start vm1");
      expect(await bootNameOf(product, 1)).not.toBe(boot);
      expect(await said(4, "quorate vm adopt vm1 --dry-run")).toContain("live-migrates");
      await on(4, "virsh destroy vm1 && quorate vm adopt vm1 --yes");
      await expect.poll(admitted, POLL).toBe("0");
      await on(4, "quorate vm start --wait vm1");
      boot = await bootNameOf(product, 1);
    });

    it("moves the VMs away before a removal of the package, unless one would be harmed", async () => {
      expect(await said(2, "quorate node prepare-removal")).toContain("early cannot be live-migrated");
      expect(await on(4, "quorate node prepare-removal >&2 && virsh -q list --name")).toBe("");
      expect(await bootNameOf(product, 1)).toBe(boot);
    });
  },
);
