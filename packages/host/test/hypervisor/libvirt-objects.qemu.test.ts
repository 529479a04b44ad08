import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { undefineCommand } from "@quorate/contracts";
import { until } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import {
  createRealHypervisor,
  followDisks,
  hotpluggedDevices,
  type Hypervisor,
  liveObstacles,
  vmNumber,
  prepareDefinition,
  readDefinition,
  runningCpu,
  tapName,
} from "../../src/index.ts";
import { libvirtAccount, OWNED_DIRECTORIES } from "../../src/hypervisor/libvirt-account.ts";
import { START_TEST_DOMAIN } from "../../src/hypervisor/test-domains.ts";
import { EMPTY_DOMAIN } from "../../src/offers/start-checks.ts";
import { requirementsOf, resolveDefinition } from "../../src/resources.ts";
import { runTool, runToolOrThrow } from "../../src/tools/run-tool.ts";
import { definitionOf } from "./hypervisor-suite.ts";
import { connect, type OwnLibvirtd, startLibvirtd } from "./isolated-libvirtd.ts";

const TARGET = "iqn.2026-01.test:disks";
const SECRET = "11111111-1111-4111-8111-111111111111";
const CHAP = { user: "guest", password: "twelve-letters" };
const WEB_MEDIUM = `<disk type='network' device='cdrom'><source protocol='http' name='/a.iso'><host name='10.77.0.1'/></source>
  <target dev='hda'/></disk>`;

describe("libvirt's networks, pools and secrets", { timeout: 120_000 }, () => {
  const work = mkdtempSync(join(tmpdir(), "libvirt-objects-"));
  const hosts: (OwnLibvirtd & { hypervisor: Hypervisor })[] = [];
  const host = (index: number) => hosts[index] as (typeof hosts)[number];
  const shell = (index: number, script: string) =>
    runToolOrThrow(host(index).insideContext, ["sh", "-ec", script], { timeoutMs: 90_000 });
  const create = (index: number, command: string, xml: string) => {
    writeFileSync(join(work, "object.xml"), xml);
    return shell(index, `virsh -q ${command} ${join(work, "object.xml")}`);
  };
  const defineSecret = (index: number, uuid: string, usage: string) =>
    create(
      index,
      "secret-define",
      `<secret private='yes'><uuid>${uuid}</uuid><usage type='iscsi'><target>${usage}</target></usage></secret>`,
    );
  const setSecret = (index: number, uuid: string) =>
    shell(index, `virsh -q secret-set-value ${uuid} ${btoa(CHAP.password)}`);

  beforeAll(async () => {
    // Most tests ask the second host, and so show that they depend on no message of libvirtd.
    for (const own of await Promise.all([startLibvirtd(), startLibvirtd({ isGerman: true })]))
      hosts.push({ ...own, hypervisor: createRealHypervisor(own.context, { uri: "qemu:///system" }) });
    await connect(host(0), host(1));
    await shell(1, "ip link add br7 type bridge; ip link set br7 up");
    for (const [index, bridge] of ["vmbr0", "br7"].entries()) {
      const group = "<portgroup name='web'/>";
      await create(
        index,
        "net-create",
        `<network><name>lan</name><forward mode='bridge'/><bridge name='${bridge}'/>${group}</network>`,
      );
      await defineSecret(index, SECRET, "san");
      await setSecret(index, SECRET);
    }
  }, 120_000);
  afterAll(async () => {
    for (const each of hosts) await each.hypervisor.close();
    await Promise.all(hosts.map((each) => each.end()));
    rmSync(work, { recursive: true, force: true });
  });

  it("let a virt-install VM migrate to, and restart on, a host with another bridge and no pool", async () => {
    const admin = "tgtadm --lld iscsi";
    await shell(
      0,
      `truncate -s 8M ${work}/lun; tgtd --iscsi portal=10.77.0.1:3260 >/dev/null 2>&1
      until ${admin} --op new --mode target --tid 1 -T ${TARGET} 2>/dev/null; do sleep 0.1; done
      ${admin} --op new --mode logicalunit --tid 1 --lun 1 -b ${work}/lun
      ${admin} --op new --mode account --user ${CHAP.user} --password ${CHAP.password}
      ${admin} --op bind --mode account --tid 1 --user ${CHAP.user}
      ${admin} --op bind --mode target --tid 1 -I ALL`,
    );
    await create(
      0,
      "pool-create",
      `<pool type='iscsi-direct'><name>san</name><source><host name='10.77.0.1'/><device path='${TARGET}'/>
      <auth type='chap' username='${CHAP.user}'><secret usage='san'/></auth>
      <initiator><iqn name='iqn.2026-01.test:host'/></initiator></source></pool>`,
    );
    const disk = "source.pool=san,source.volume=unit:0:0:1";
    await shell(
      0,
      `virt-install --import --name web1 --memory 64 --osinfo debian11 --graphics spice --noautoconsole \
        --network network=lan,portgroup=web --disk ${disk} --check all=off`,
    );
    const [source, target] = [host(0).hypervisor, host(1).hypervisor];
    const [domain] = await source.definitions();
    const stored = await resolveDefinition(domain?.xml ?? "", "web1", source.resources);
    const parsed = readDefinition(stored, "web1");
    expect(parsed).toMatchObject({ obstacles: [], elsewhere: [], disks: [{ source: `iscsi:${TARGET}/1` }] });
    const liveOn = async (hypervisor: Hypervisor) => (await hypervisor.live(["web1"]))[0]?.xml ?? "";
    expect(liveObstacles(await liveOn(source), parsed)).toEqual([]);
    expect(await source.migrationBlockers(await source.live(["web1"]))).toEqual(
      new Map([["web1", { reasons: [], mayChange: false }]]),
    );
    expect(followDisks(stored, await liveOn(source), stored)).toBeNull();
    const requirements = requirementsOf(stored);
    const verdicts = [...(await target.resources.check(requirements)).values()];
    expect(verdicts.filter(({ has }) => has)).toHaveLength(requirements.size);
    expect(verdicts).toContainEqual({ has: true, bridge: "br7" });

    const number = vmNumber(parsed.uuid);
    const expectGated = async () => {
      expect(await shell(1, "ip -o link show master br7")).toContain(` ${tapName(number, 0)}: `);
      const live = await liveOn(target);
      expect(live).toContain("portgroup='web'");
      expect(hotpluggedDevices(live, stored)).toEqual({ names: [], ungated: [] });
      expect(followDisks(stored, live, stored)).toBeNull();
    };
    for (const hypervisor of [source, target]) hypervisor.claim(parsed);
    await target.receive();
    await source.migrate("web1", { address: "10.77.0.2", port: 49_215, libvirtSocket: host(1).socket });
    await target.resume("web1");
    await expectGated();
    await target.destroy("web1");
    await target.start("web1", prepareDefinition(stored, { number }));
    await expectGated();
    await target.destroy("web1");
  });

  it("are found missing exactly where libvirt refuses the start", async () => {
    const other = "22222222-2222-4222-8222-222222222222";
    await defineSecret(1, other, "no value");
    await create(
      1,
      "net-define",
      "<network><name>it's off</name><forward mode='bridge'/><bridge name='br7'/></network>",
    );
    await shell(1, "mount --bind /dev/null /usr/lib/*/qemu/block-curl.so");
    const plain = definitionOf("a", 1);
    const device = (xml: string) => definitionOf("a", 1, xml);
    const setting = (xml: string) => plain.replace("<devices>", `${xml}<devices>`);
    const nic = (type: string, inner: string) => device(`<interface type='${type}'>${inner}</interface>`);
    const chap = (secret: string) =>
      device(`<disk type='network'><source protocol='iscsi' name='${TARGET}/1'><host name='10.77.0.1'/>
        <auth username='guest'><secret type='iscsi' ${secret}/></auth></source><target dev='vda'/></disk>`);
    const cases: [lack: RegExp | null, xml: string][] = [
      [null, setting("<cpu><model>qemu64</model></cpu><cputune><vcpupin vcpu='0' cpuset='0'/></cputune>")],
      [
        null,
        device("<disk type='file' device='cdrom'><source file='/srv/none.iso'/><target dev='hda'/></disk>"),
      ],
      [null, device("<graphics type='vnc' autoport='yes' listen='10.77.0.2'/>")],
      [/^the bridge br20$/, nic("bridge", "<source bridge='br20'/>")],
      [/^the network interface eth9$/, nic("direct", "<source dev='eth9'/>")],
      [/^the libvirt network none$/, nic("network", "<source network='none'/>")],
      [/it's off \(it is not active/, nic("network", `<source network="it's off"/>`)],
      [/^the nwfilter none$/, nic("bridge", "<source bridge='vmbr0'/><filterref filter='none'/>")],
      [
        /storage pool san$/,
        device("<disk type='volume'><source pool='san' volume='a'/><target dev='vda'/></disk>"),
      ],
      [/^the libvirt secret for none$/, chap("usage='none'")],
      [/^a value for the libvirt secret 2222/, chap(`uuid='${other}'`)],
      [/^the emulator \/usr\/bin\/qemu-new$/, device("<emulator>/usr/bin/qemu-new</emulator>")],
      [/^KVM$/, plain.replace("type='qemu'", "type='kvm'")],
      [/^the machine type pc-q35-99$/, plain.replace("<type ", "<type machine='pc-q35-99' ")],
      [/^the CPU model Icelake-Server$/, setting("<cpu check='full'><model>Icelake-Server</model></cpu>")],
      [/^the CPU model None$/, setting("<cpu><model>None</model></cpu>")],
      [/^the kernel \/srv\/vmlinuz$/, plain.replace("</os>", "<kernel>/srv/vmlinuz</kernel></os>")],
      [/^the firmware \/srv\/code.fd$/, plain.replace("</os>", "<loader>/srv/code.fd</loader></os>")],
      [/free hugepages/, setting("<memoryBacking><hugepages/></memoryBacking>").replace(">32<", ">4000000<")],
      [/^the NUMA node 77$/, setting("<numatune><memory mode='preferred' nodeset='77'/></numatune>")],
      [null, setting("<numatune><memory mode='strict' nodeset='0'/></numatune>")],
      [/^QEMU's block driver http$/, device(WEB_MEDIUM)],
      [
        /^the device \/sys\/bus\/pci\/devices\/7fff:fe:1f.7$/,
        device(
          "<hostdev mode='subsystem' type='pci'><source><address domain='0x7fff' bus='254' slot='0x1f' function='7'/></source></hostdev>",
        ),
      ],
      [
        /^the device \/dev\/tpm9$/,
        device("<tpm><backend type='passthrough'><device path='/dev/tpm9'/></backend></tpm>"),
      ],
      [
        /^the device \/dev\/input\/none$/,
        device("<input type='evdev'><source dev='/dev/input/none'/></input>"),
      ],
      [
        /^the device \/dev\/dri\/none$/,
        device("<graphics type='egl-headless'><gl rendernode='/dev/dri/none'/></graphics>"),
      ],
      [
        /^the directory \/srv\/none$/,
        device("<serial type='unix'><source mode='bind' path='/srv/none/a'/></serial>"),
      ],
      [/^the directory \/srv\/none$/, device("<serial type='pipe'><source path='/srv/none/a'/></serial>")],
      [/^the directory \/srv\/none$/, device("<serial type='null'><log file='/srv/none/a.log'/></serial>")],
      [
        null,
        device(`<channel type='unix'><target type='virtio' name='agent'/>
          <source mode='bind' path='/var/lib/libvirt/qemu/channel/target/domain-77-a/agent'/></channel>`),
      ],
      [
        /^the program \/srv\/virtiofsd$/,
        device(`<filesystem><driver type='virtiofs'/><binary path='/srv/virtiofsd'/><source dir='/srv'/><target dir='a'/>
          </filesystem>`).replace(
          "<devices>",
          "<memoryBacking><source type='memfd'/><access mode='shared'/></memoryBacking>$&",
        ),
      ],
      [/^the pinned CPUs 9000$/, setting("<cputune><vcpupin vcpu='0' cpuset='9000'/></cputune>")],
      [/^the listen address 10.77.0.1$/, device("<graphics type='vnc' autoport='yes' listen='10.77.0.1'/>")],
    ];
    const { hypervisor } = host(1);
    const verdicts = await hypervisor.resources.check(
      new Map(cases.flatMap(([, xml]) => [...requirementsOf(xml)])),
    );
    const lacksOf = (xml: string) =>
      [...requirementsOf(xml).keys()].flatMap((key) => {
        const verdict = verdicts.get(key);
        return verdict?.has === false ? verdict.what : [];
      });
    for (const [lack, xml] of cases) {
      const starts = await hypervisor.start("a", prepareDefinition(xml, { number: 1 })).then(
        () => true,
        () => false,
      );
      await hypervisor.destroy("a");
      const lacks = lack === null ? [] : [expect.stringMatching(lack)];
      expect.soft({ xml, starts, lacks: lacksOf(xml) }).toEqual({ xml, starts: lack === null, lacks });
    }
  });

  it("accept the command that the advice for a missing CPU model gives", async () => {
    const xml = definitionOf("a", 1).replace("<devices>", "<cpu><model>None</model></cpu>$&");
    const verdicts = await host(1).hypervisor.resources.check(requirementsOf(xml));
    const [remedy = ""] = [...verdicts.values()].flatMap((each) => (each.has ? [] : each.remedy));
    const file = join(work, "hosts.xml");
    writeFileSync(
      file,
      (await shell(0, "virsh domcapabilities")) + (await shell(1, "virsh domcapabilities")),
    );
    const command = remedy.replace(/^.* run: (.*)FILE$/, `$1${file}`);
    expect(await shell(1, command)).toContain("<model");
    // The option removes invtsc, which only KVM lists.
    expect(command).toContain(" --migratable ");
  });

  it("list the processor features of the host, and of a running guest", async () => {
    const { hypervisor } = host(1);
    const cpu = "<cpu mode='host-model'><feature policy='disable' name='avx2'/></cpu>";
    await hypervisor.start(
      "a",
      prepareDefinition(definitionOf("a", 1).replace("<devices>", `${cpu}$&`), { number: 1 }),
    );
    const [live] = await hypervisor.live(["a"]);
    await hypervisor.destroy("a");
    const ofHost = (await hypervisor.resources.guestFlags())?.split(" ");
    const ofGuest = (await hypervisor.resources.guestFlags(runningCpu(live?.xml ?? "") ?? ""))?.split(" ");
    // The first belongs to the model, and libvirt lists the second beside it.
    expect(ofHost).toEqual(expect.arrayContaining(["avx2", "la57"]));
    expect(ofGuest).toEqual(ofHost?.filter((flag) => flag !== "avx2"));
  });

  it("announce a VM again when STP lets its port forward", async () => {
    await shell(
      1,
      "mount -t sysfs sysfs /sys; ip link add stp0 up type bridge stp_state 1 forward_delay 300",
    );
    const linkDirectory = `/proc/${host(1).pid}/root/sys/class/net`;
    const hypervisor = createRealHypervisor(host(1).context, { uri: "qemu:///system", linkDirectory });
    onTestFinished(async () => {
      await hypervisor.close();
      await shell(1, "virsh destroy a; umount /sys; ip link delete stp0");
    });
    // Without a boot ROM, the guest sends nothing itself.
    const xml = definitionOf("a", 1).replace("'vmbr0'/>", "'stp0'/><rom enabled='no'/>");
    await hypervisor.start("a", prepareDefinition(xml, { number: 1 }));
    // The delay begins anew, however long the start has taken.
    await shell(1, `ip link set ${tapName(1, 0)} nomaster; ip link set ${tapName(1, 0)} master stp0`);
    await hypervisor.announce("a");
    const isLearnt = async () => /^52:54:00/m.test(await shell(1, "bridge fdb show br stp0"));
    await until("the bridge has learnt the guest's address", isLearnt);
  });

  it("list the Hyper-V features of the host", async () => {
    const features =
      "<features><hyperv><evmcs state='on'/><ipi state='off'/><spinlocks state='on' retries='8191'/></hyperv></features>";
    const xml = definitionOf("a", 1)
      .replace("type='qemu'", "type='kvm'")
      .replace(/<features>.*<\/features>/s, "")
      .replace("<devices>", `${features}$&`);
    // The test has no KVM, so it asks what the emulator offers, which is next to none of them.
    const requirements = [...requirementsOf(xml).values()].flatMap((each) =>
      each.kind === "Hyper-V feature" ? { ...each, platform: { ...each.platform, virtType: "qemu" } } : [],
    );
    const verdicts = await host(1).hypervisor.resources.check(
      new Map(requirements.map((each) => [each.name, each])),
    );
    expect(Object.fromEntries(verdicts)).toEqual({ evmcs: expect.objectContaining({ has: false }) });
  });

  it("let the printed command remove a definition with a snapshot, which its image keeps", async () => {
    const image = join(work, "left.qcow2");
    const disk = `<disk type='file'><driver type='qcow2'/><source file='${image}'/><target dev='vda'/></disk>`;
    await shell(1, `qemu-img create -q -f qcow2 ${image} 1M`);
    await create(1, "define", definitionOf("left", 7, disk));
    await shell(1, `virsh -q snapshot-create-as left before; ${undefineCommand("left")}`);
    expect(await shell(1, `virsh -q list --all; qemu-img snapshot -l ${image}`)).toMatch(
      /^Snapshot list.* before /s,
    );
  });

  it("tell why libvirt rejects a definition, and neither define nor change a domain", async () => {
    const { resources } = host(1).hypervisor;
    const disk = (bus: string) =>
      `<disk type='file'><source file='/none'/><target dev='vdx' bus='${bus}'/></disk>`;
    const rejection = (devices: string) => resources.rejection(definitionOf("asked", 9, devices));
    await create(1, "define", definitionOf("asked", 9));
    const domains = () => shell(1, "virsh 'list --all; dumpxml asked'; ls -lR --full-time /etc/libvirt/qemu");
    const before = await domains();
    expect(await rejection(disk("VirtIO"))).toContain("VirtIO");
    expect(await rejection(disk("virtio").repeat(2))).toContain("vdx");
    // What this host lacks may be on another.
    expect(await rejection(disk("virtio"))).toBeNull();
    expect(await rejection("<emulator>/usr/bin/other-qemu</emulator>")).toBeNull();
    expect(await resources.rejection(definitionOf("new", 10))).toBeNull();
    expect(await domains()).toBe(before);
    await shell(1, "virsh undefine asked");
  });

  it("tell in libvirtd's language why a start has failed, and what to do in Quorate's", async () => {
    const xml = definitionOf("a", 1, "<interface type='network'><source network='none'/></interface>");
    await expect(host(1).hypervisor.start("a", xml)).rejects.toMatchObject({
      message: expect.stringContaining("Netzwerk"),
      hint: expect.stringContaining("quorate vm list"),
    });
  });

  it("do not take the domain of the last test for a reason why no VM can start", async () => {
    await create(1, "create --paused", EMPTY_DOMAIN);
    const finding = await host(1)
      .hypervisor.resources.testStart()
      .catch((error: unknown) => error);
    await shell(1, `virsh destroy ${START_TEST_DOMAIN}`);
    expect(finding).toMatchObject({ code: "MACHINE_EXISTS" });
  });

  it("tell why no VM can start, and leave no domain behind", async () => {
    const { resources } = host(1).hypervisor;
    const findings = async () => [await resources.fullDirectory(), await resources.testStart()];
    expect(await findings()).toEqual([null, null]);
    await until("the domain is gone", async () => (await shell(1, "virsh -q list --all")).trim() === "");
    await shell(
      1,
      "mount -t tmpfs -o size=64k,mode=751 tmpfs /var/lib/libvirt/qemu; ! cat /dev/zero > /var/lib/libvirt/qemu/fill",
    );
    expect(await findings()).toEqual(["/var/lib/libvirt/qemu", expect.stringMatching(/^[^@]+\.$/)]);
    await shell(1, "umount /var/lib/libvirt/qemu");
    expect(await findings()).toEqual([null, null]);
  });

  it("belong to the account that qemu.conf names, which is found without asking libvirt", async () => {
    await shell(
      1,
      `printf 'user = "nobody"\ngroup = "daemon"\n' >> /etc/libvirt/qemu.conf
      old=$(cat /run/libvirtd.pid); kill $old; while kill -0 $old 2>/dev/null; do sleep 0.1; done
      libvirtd --daemon`,
    );
    expect(await shell(1, "virsh capabilities")).toContain("<baselabel type='qemu'>+65534:+1</baselabel>");
    for (const directory of OWNED_DIRECTORIES)
      expect(libvirtAccount(["/none", `/proc/${host(1).pid}/root${directory}`])).toEqual({
        user: 65_534,
        group: 1,
      });
  });

  it("are unknown, not missing, while libvirtd is dead", async () => {
    await runTool(host(0).insideContext, ["sh", "-c", "kill -9 $(cat /run/libvirtd.pid)"]);
    const requirements = requirementsOf(
      definitionOf("a", 1, "<interface type='network'><source network='lan'/></interface>"),
    );
    const verdicts = await host(0).hypervisor.resources.check(requirements);
    expect([...verdicts.keys()].map((key) => requirements.get(key)?.kind)).toEqual(["bridge"]);
  });
});
