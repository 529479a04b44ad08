import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { completeDefinition, prepareDefinition, readDefinition } from "../../src/index.ts";
import { vmMac } from "../../src/definition/vm-number.ts";

const UUID = "38ae44c1-b569-4854-af57-51aeb509baad";
const CD = `<disk type="file" device="cdrom"><driver name="qemu" type="raw"/><source file="/srv/d.iso"/>
<target dev="sda" bus="sata"/><readonly/></disk>`;
const NBD = `<disk type="network" device="disk"><driver name="qemu" type="raw"/>
<source protocol="nbd" name="web1"><host name="10.99.0.1" port="10809"/></source><target dev="vda" bus="virtio"/></disk>`;

/** A definition as virt-install 4.1 writes it, without the parts that Quorate does not read. */
const installed = (parts: { os?: string; devices?: string; memory?: string } = {}) => `<domain type="kvm">
  <name>web1</name>
  <uuid>${UUID}</uuid>
  <metadata>
    <libosinfo:libosinfo xmlns:libosinfo="http://libosinfo.org/xmlns/libvirt/domain/1.0">
      <libosinfo:os id="http://debian.org/debian/12"/>
    </libosinfo:libosinfo>
  </metadata>
  ${parts.memory ?? "<memory>2097152</memory>"}
  <vcpu>2</vcpu>
  ${parts.os ?? '<os><type arch="x86_64" machine="q35">hvm</type><boot dev="hd"/></os>'}
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
    ${NBD}
    <interface type="bridge"><source bridge="vmbr0"/><mac address="52:54:00:F5:11:79"/><model type="virtio"/></interface>
    <channel type="unix"><source mode="bind"/><target type="virtio" name="org.qemu.guest_agent.0"/></channel>
    ${parts.devices ?? ""}
  </devices>
</domain>
`;

const messageOf = (act: () => unknown): string => {
  try {
    act();
  } catch (error) {
    const { message, hint } = error as { message: string; hint: string };
    return `${message} ${hint}`;
  }
  return "read";
};

describe("a definition by virt-install", () => {
  it("is read", () => {
    expect(readDefinition(installed(), "f")).toMatchObject({
      memoryMib: 2048,
      nics: [{ gated: true, mac: "52:54:00:f5:11:79" }],
      obstacles: [],
      elsewhere: [],
    });
  });

  it("is refused if the file also holds the installation domain", () => {
    const both = messageOf(() => readDefinition(installed() + installed(), "web1.xml"));
    const line = installed().split("\n").length;
    expect(both).toContain(`web1.xml:${line}:1: a second <domain> begins here`);
    expect(both).toContain("--print-xml 2");
  });

  it("may give its memory in any unit that libvirt accepts", () => {
    const mib = (amount: number, unit: string) =>
      readDefinition(installed({ memory: `<memory unit='${unit}'>${amount}</memory>` }), "f").memoryMib;
    const gib = [
      mib(1, "GiB"),
      mib(1, "g"),
      mib(1, "gib"),
      mib(1024, "m"),
      mib(1_048_576, "K"),
      mib(1024 ** 3, "byte"),
    ];
    expect(gib).toEqual(gib.map(() => 1024));
    expect([mib(1, "TiB"), mib(1, "t"), mib(1, "GB"), mib(2, "")]).toEqual([1024 ** 2, 1024 ** 2, 954, 1]);
    for (const unit of ["apples", "mi", "kbit", "bs"])
      expect(
        messageOf(() => mib(1, unit)),
        unit,
      ).toMatch(mentioning("memory size"));
  });
});

describe("custom QEMU arguments", () => {
  const given = (prefix: string, tag: string) =>
    installed()
      .replace("<domain ", `<domain xmlns:${prefix}="http://libvirt.org/schemas/domain/qemu/1.0" `)
      .replace("</domain>", `<${tag}><${prefix}:arg value="-snapshot"/></${tag}></domain>`);
  const obstacles = (xml: string) => readDefinition(xml, "f").obstacles;

  it("are detected under any namespace prefix", () => {
    for (const prefix of ["qemu", "ns0"])
      expect(obstacles(given(prefix, `${prefix}:commandline`)), prefix).toEqual([
        mentioning("arguments", "QEMU"),
      ]);
    const own = '<commandline xmlns="http://libvirt.org/schemas/domain/qemu/1.0"/></domain>';
    expect(obstacles(installed().replace("</domain>", own))).toHaveLength(1);
    expect(obstacles(given("qemu", "description"))).toEqual([]);
  });
});

describe("a VM's host-specific resources", () => {
  const noted = (parts: Parameters<typeof installed>[0]) =>
    readDefinition(installed(parts), "f", ["/srv/all"]).elsewhere;

  it("include media, which are optional on another host unless the definition says otherwise", () => {
    expect(noted({ devices: CD })).toEqual([mentioning("/srv/d.iso", "starts", "sda")]);
    expect(noted({ devices: CD.replace("/srv/", "/srv/all/") })).toEqual([]);
    const needed = CD.replace("<source ", '<source startupPolicy="mandatory" ');
    expect(noted({ devices: needed })).toEqual([mentioning("/srv/d.iso", "cannot", "sda")]);
    const started = (disk: string) => prepareDefinition(installed({ devices: disk }), { number: 1 });
    expect(started(CD)).toContain('<source file="/srv/d.iso" startupPolicy="optional"/>');
    expect(started(needed)).toContain('startupPolicy="mandatory"');
    expect(started("").match(/startupPolicy/g)).toBeNull();
  });

  it("do not include UEFI variables in a file or a TPM, which are copied", () => {
    const efi = '<os firmware="efi"><type arch="x86_64" machine="q35">hvm</type></os>';
    expect(noted({ os: efi })).toEqual([]);
    const onDevice = '<os firmware="efi"><nvram type="block"><source dev="/dev/sdb"/></nvram></os>';
    expect(noted({ os: onDevice })).toHaveLength(1);
    const tpm = '<tpm model="tpm-crb"><backend type="emulator" version="2.0"/></tpm>';
    expect(noted({ devices: tpm })).toEqual([]);
    const emulated = installed({ devices: tpm }).replace('type="kvm"', 'type="qemu"');
    expect(prepareDefinition(emulated, { number: 1 })).toContain(":kvm</label>");
    // Libvirt would delete the TPM state whenever the transient domain stops.
    expect(prepareDefinition(installed({ devices: tpm }), { number: 1 })).toContain('persistent_state="yes"');
  });

  it("include devices and directories, which the other host must have too", () => {
    const usb = `<hostdev mode="subsystem" type="usb"><source><vendor id="0x0529"/><product id="0x0001"/></source></hostdev>`;
    const pci = `<hostdev mode="subsystem" type="pci"><source><address domain="0x0000" bus="0x03" slot="0x00" function="0x0"/></source></hostdev>`;
    const card = `<interface type="hostdev"><source><address type="pci" domain="0x0000" bus="0x07" slot="0x10" function="0x1"/></source></interface>`;
    const directory = `<filesystem type="mount"><source dir="/data"/><target dir="data"/></filesystem>`;
    expect(noted({ devices: usb + pci + card + directory })).toEqual([
      mentioning("USB", "0x0529:0x0001"),
      mentioning("PCI", "0000:03:00:0"),
      mentioning("PCI", "0000:07:10:1"),
      mentioning("/data"),
    ]);
  });

  it("include the listen address of its display", () => {
    const display = (address: string) =>
      `<graphics type="vnc" port="-1" autoport="yes" listen="${address}"><listen type="address" address="${address}"/></graphics>`;
    expect(noted({ devices: display("10.0.0.4") })).toEqual([mentioning("10.0.0.4", "vnc")]);
    for (const address of ["127.0.0.1", "0.0.0.0", "::", "::1", ""])
      expect(noted({ devices: display(address) }), address).toEqual([]);
  });

  it("are not listed if a local disk ties the VM to its host", () => {
    const disk = '<disk type="file"><source file="/var/lib/libvirt/images/a.raw"/><target dev="vdb"/></disk>';
    expect(noted({ devices: CD + disk })).toEqual([]);
  });
});

describe("completing a definition", () => {
  const uuidOf = async () => UUID;

  it("gives a NIC the same MAC address at each start", () => {
    const bare = installed().replace(/<mac [^>]*>/, "");
    const started = [1, 1, 2].map(
      (number) => /<mac address="([^"]+)"/.exec(prepareDefinition(bare, { number }))?.[1],
    );
    expect(started).toEqual([vmMac(1, 0), vmMac(1, 0), vmMac(2, 0)]);
    expect(vmMac(1, 0)).toMatch(/^52:54:00(:[\da-f]{2}){3}$/);
    expect(new Set([vmMac(1, 0), vmMac(1, 1), vmMac(2, 0)]).size).toBe(3);
    expect(prepareDefinition(installed(), { number: 1 })).toContain("52:54:00:F5:11:79");
  });

  it("adds a UUID, and resolves the name of a storage server", async () => {
    for (const none of ["", "<uuid/>", "<uuid> </uuid>"]) {
      const bare = installed().replace(/<uuid>.*<\/uuid>/, none);
      expect(readDefinition(await completeDefinition(bare, "f", uuidOf), "f").uuid, none).toBe(UUID);
    }
    const named = installed().replace("10.99.0.1", "localhost");
    const [disk] = readDefinition(await completeDefinition(named, "f", uuidOf), "f").disks;
    expect(["127.0.0.1", "::1"]).toContain(disk?.endpoints[0]?.address);
    const unknown = await completeDefinition(installed().replace("10.99.0.1", "no such host"), "f", uuidOf);
    expect(messageOf(() => readDefinition(unknown, "f"))).toMatch(mentioning('"no such host"', "cut off"));
  });

  it("leaves a complete definition unchanged", async () => {
    const never = () => Promise.reject(new Error("asked"));
    expect(await completeDefinition(installed(), "f", never)).toBe(installed());
    for (const notation of [
      `<uuid >${UUID}</uuid>`,
      `<uuid><!-- x -->${UUID}</uuid>`,
      `<uuid><![CDATA[${UUID}]]></uuid>`,
    ]) {
      const written = installed().replace(/<uuid>.*<\/uuid>/, notation);
      expect(await completeDefinition(written, "f", never)).toBe(written);
    }
  });
});
