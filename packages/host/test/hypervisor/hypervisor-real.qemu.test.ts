import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import {
  createRealHypervisor,
  type Hypervisor,
  vmNumber,
  vmUser,
  markOpenVswitchPorts,
  prepareDefinition,
  tapName,
} from "../../src/index.ts";
import { runTool } from "../../src/tools/run-tool.ts";
import { definitionOf, hypervisorSuite, type HypervisorWorld, PLACED, prepared } from "./hypervisor-suite.ts";
import { connect, type OwnLibvirtd, startLibvirtd } from "./isolated-libvirtd.ts";
import { migrationResultSuite } from "./migration-result-suite.ts";

const URI = "qemu:///system";
const AWAY = "10.77.0.2";
const UNREACHABLE = `<disk type='network' device='disk'><driver name='qemu' type='raw'/>
<source protocol='nbd' name='gone'><host name='127.0.0.1' port='10809'/></source><target dev='vda'/></disk>`;

const UUID = "00000000-0000-4000-8000-000000000001";
/**
 * A boot sector that writes to its disk through the BIOS about 15 times a second. On its serial line it prints "." for
 * each successful write and "E" for each failed one.
 */
const WRITER = bootSector(
  "31c08ed88ec08ed0bc007c88160082b80103bb007eb9020030f68a160082cd13b0457206ff06007eb02ebaf803eeb486b9010031d2cd15ebd6",
);

/**
 * A wrapper for virsh, in which libvirtd accepts a connection, freezes, is asked to destroy a VM, and dies. virsh then
 * prints "failed to get domain".
 */
const DIES_WHEN_ASKED = `
case " $* " in *" destroy "*) ;; *) exec "$@" ;; esac
work=$(mktemp -d); mkfifo "$work/in"
virsh -q -c ${URI} <"$work/in" >"$work/out" 2>&1 &
exec 3>"$work/in"; echo "list --name" >&3
until grep -q a "$work/out"; do sleep 0.02; done
kill -STOP "$0"; echo "destroy a" >&3
until ss -xHn | awk '/libvirt-sock/ && $3 > 0 { waits = 1 } END { exit !waits }'; do sleep 0.02; done
kill -KILL "$0"
until grep "failed to get domain" "$work/out" >&2; do sleep 0.02; done
rm -r "$work"; exit 1
`;

/** Returns a context that appends each tool's command line to the file. */
function logging(context: OwnLibvirtd["context"], file: string): OwnLibvirtd["context"] {
  const prefix = ["sh", "-c", 'echo "$*" >> "$0"; exec "$@"', file];
  return { ...context, commandPrefix: [...prefix, ...(context.commandPrefix ?? [])] };
}

function bootSector(code: string): string {
  const bytes = Buffer.alloc(512);
  bytes.write(code, "hex");
  bytes.writeUInt16LE(0xaa55, 510);
  return [...bytes].map((byte) => `\\${byte.toString(8).padStart(3, "0")}`).join("");
}

describe("libvirt and QEMU", { timeout: 180_000 }, () => {
  let own: OwnLibvirtd;
  let away: OwnLibvirtd;
  let world: HypervisorWorld;
  const drivers: Hypervisor[] = [];

  const driverOf = (host: OwnLibvirtd) => {
    const made = createRealHypervisor(host.context, {
      uri: URI,
      statusDirectory: `/proc/${host.pid}/root/run/libvirt/qemu`,
    });
    drivers.push(made);
    return made;
  };
  const driver = () => driverOf(own);
  const shell = async (script: string) => (await runTool(own.insideContext, ["sh", "-c", script])).output;

  beforeAll(async () => {
    [own, away] = await Promise.all([startLibvirtd(), startLibvirtd()]);
    await connect(own, away);
    world = {
      hypervisor: driver(),
      another: driver,
      definePersistent: async (name, xml) => {
        const path = join(tmpdir(), `${name}-${process.pid}.xml`);
        writeFileSync(path, xml);
        await shell(`virsh -q -c ${URI} define ${path} && virsh -q -c ${URI} autostart ${name}; rm ${path}`);
      },
      plug: async (name) => void (await shell(`virsh -q attach-interface ${name} bridge vmbr0 --live`)),
      remakeBridge: async () =>
        void (await shell("ip link delete vmbr0; ip link add vmbr0 type bridge; ip link set vmbr0 up")),
      detachTap: async (name) =>
        void (await shell(`ip link set $(virsh -q domiflist ${name} | awk '{ print $1; exit }') nomaster`)),
      endGuest: async (name) => void (await shell(`kill -9 $(cat /run/libvirt/qemu/${name}.pid)`)),
      hangDaemon: () => process.kill(own.libvirtdPid, "SIGSTOP"),
      resumeDaemon: () => process.kill(own.libvirtdPid, "SIGCONT"),
      unreachableDisk: { xml: UNREACHABLE, source: "nbd:gone" },
      target: { address: AWAY, port: 49_215, libvirtSocket: away.socket },
      there: () => driverOf(away),
    };
  });
  afterEach(async () => {
    for (const { context } of [own, away])
      await runTool(context, ["sh", "-c", "virsh list --uuid | xargs -r -n 1 virsh destroy"], {
        timeoutMs: 60_000,
      });
  });
  afterAll(async () => {
    await Promise.all(drivers.map((each) => each.close()));
    await Promise.all([own.end(), away.end()]);
  });

  hypervisorSuite(() => world);

  it("list the running VMs, however large their XML is in total", async () => {
    const long = (name: string, index: number) =>
      prepared(name, index).replace(
        "</name>",
        `</name><description>${"long ".repeat(120_000)}</description>`,
      );
    for (const [index, name] of ["a", "b"].entries())
      await world.hypervisor.start(name, long(name, index + 1));
    const live = await world.hypervisor.live(["a", "b"]);
    expect(live.map(({ name }) => name)).toEqual(["a", "b"]);
    expect((await world.hypervisor.definitions()).map(({ name }) => name).sort()).toEqual(["a", "b", "kept"]);
  });

  it("list a saved state while no domain has autostart", async () => {
    const { hypervisor, definePersistent } = world;
    await definePersistent("saved", definitionOf("saved", 11));
    onTestFinished(async () => void (await shell("virsh -q undefine saved --managed-save")));
    for (const domain of await hypervisor.domains()) await hypervisor.setAutostart(domain, false);
    await runTool(own.insideContext, ["virsh", "start saved; managedsave saved"], { timeoutMs: 60_000 });
    const listed = (await hypervisor.domains()).find(({ name }) => name === "saved");
    expect(listed).toMatchObject({ persistent: true, autostart: false, hasSavedState: true });
  });

  it("distinguish a guest's panic and its watchdog from a pause, even with spaces in the VM's name", async () => {
    const name = "Home  Server 1";
    const hypervisor = driver();
    await new Promise((resolve) => hypervisor.onChange(resolve));
    const devices = "<panic model='isa'/><watchdog model='ib700' action='pause'/>";
    /** Writes to a port as the guest's driver would. */
    const fail = async (onCrash: string, portAndValue: string) => {
      await hypervisor.destroy(name);
      const xml = prepared(name, 1, devices).replace("<devices>", `<on_crash>${onCrash}</on_crash><devices>`);
      await hypervisor.start(name, xml);
      await shell(`virsh -q qemu-monitor-command '${name}' --hmp 'o /b ${portAndValue}'`);
    };
    const patiently = { timeout: 20_000 };
    await fail("preserve", "0x505 1");
    await expect
      .poll(() => hypervisor.inspect(), patiently)
      .toEqual([{ name, state: "paused", pausedBy: "panic" }]);
    await fail("preserve", "0x443 0xf");
    await expect.poll(() => hypervisor.inspect(), patiently).toMatchObject([{ name, pausedBy: "watchdog" }]);
    await fail("destroy", "0x505 1");
    await expect.poll(() => hypervisor.inspect(), patiently).toEqual([]);
    await expect.poll(() => hypervisor.endOf(name), patiently).toBe("panicked");

    await hypervisor.start(name, prepared(name, 1));
    await hypervisor.migrate(name, world.target);
    expect(await world.there().inspect(PLACED)).toEqual([{ name, state: "incoming-complete" }]);
  });

  migrationResultSuite(() => ({ world, shell, away }));

  it.each(["libvirt-sock", "libvirt-sock-ro"])("are watched read-only, even without %s", async (socket) => {
    const name = "Ann's VM";
    await world.hypervisor.start(name, definitionOf(name, 1));
    const log = join(tmpdir(), `reads-${process.pid}`);
    const hypervisor = createRealHypervisor(logging(own.context, log), { uri: URI });
    await shell(`mv /run/libvirt/${socket} /run/libvirt/moved`);
    try {
      expect(await hypervisor.inspect(() => null)).toEqual([{ name, state: "running", identity: "unknown" }]);
      // The second call comes when the events are subscribed to.
      let calls = 0;
      await new Promise<void>((resolve) => hypervisor.onChange(() => ++calls > 1 && resolve()));
      expect(await hypervisor.live([name])).toMatchObject([{ name }]);
      expect((await hypervisor.domains()).map(({ uuid }) => uuid)).toContain(UUID);
      expect(await hypervisor.snapshots(name)).toEqual([]);
      await world.endGuest("Ann*");
      await expect.poll(() => hypervisor.endOf(name), { timeout: 20_000 }).toBe("died");
      expect(readFileSync(log, "utf8")).not.toMatch(/(?<!--readonly) -c qemu:/);
    } finally {
      await shell(`mv /run/libvirt/moved /run/libvirt/${socket}`);
      await hypervisor.close();
      rmSync(log);
    }
  });

  it("do not list Quorate's own test domain", async () => {
    const { hypervisor } = world;
    await hypervisor.start("quorate-start-test", definitionOf("quorate-start-test", 1));
    expect(await hypervisor.inspect()).toEqual([]);
    expect((await hypervisor.domains()).map(({ uuid }) => uuid)).not.toContain(UUID);
  });

  it("keep a guest that reboots from ending like one that switches itself off", async () => {
    const hypervisor = driver();
    await new Promise((resolve) => hypervisor.onChange(resolve));
    const xml = prepared("a", 1).replace("<devices>", "<on_reboot>destroy</on_reboot><devices>");
    const reset = () => shell("virsh -q qemu-monitor-command a --hmp 'o /b 0xcf9 6'");
    await hypervisor.start("a", xml);
    await reset();
    await expect.poll(() => hypervisor.endOf("a"), { timeout: 20_000 }).toBe("shut-down");
    await expect(hypervisor.rebootInPlace("a")).rejects.toMatchObject({ code: "MACHINE_UNKNOWN" });

    await hypervisor.start("a", xml);
    await hypervisor.rebootInPlace("a");
    hypervisor.takeGuestEvents();
    await reset();
    await expect
      .poll(() => hypervisor.takeGuestEvents(), { timeout: 20_000 })
      .toContainEqual({ vm: "a", what: "reboot" });
    expect(await hypervisor.inspect()).toEqual([{ name: "a", state: "running" }]);
  });

  it("know how a VM has ended as soon as it is gone, even if the event is late", async () => {
    // This prefix delays the event of an end.
    const late = `case "$*" in *"event --all"*) exec "$@" > >(while read -r line; do [[ $line == *Stopped* ]] && sleep 0.2; echo "$line"; done) ;; esac; exec "$@"`;
    const commandPrefix = ["bash", "--norc", "-c", late, "bash", ...(own.context.commandPrefix ?? [])];
    const hypervisor = createRealHypervisor({ ...own.context, commandPrefix }, { uri: URI });
    drivers.push(hypervisor);
    await new Promise((resolve) => hypervisor.onChange(resolve));
    await hypervisor.start("a", prepared("a", 1));
    await hypervisor.inspect();
    await shell("virsh destroy a");
    expect([await hypervisor.inspect(), hypervisor.endOf("a")]).toEqual([[], "destroyed"]);
  });

  it("tell that a guest sleeps, and wake it to ask it to shut down", async () => {
    const { hypervisor } = world;
    await hypervisor.start("a", prepared("a", 1));
    // The ACPI register exists only once the firmware has set it up.
    const sleep = () => shell("virsh -q qemu-monitor-command a --hmp 'o /h 0x604 0x2400'");
    await expect
      .poll(() => sleep().then(() => hypervisor.inspect()), { timeout: 60_000, interval: 300 })
      .toEqual([{ name: "a", state: "running", condition: "suspended" }]);
    await hypervisor.askToShutDown("a");
    await expect.poll(() => hypervisor.inspect()).toEqual([{ name: "a", state: "running" }]);
  });

  it("leave a backup alone when a migration is cancelled", async () => {
    const { hypervisor } = world;
    await shell("mkdir -m 777 /run/backed; truncate -s 1M /run/backed/disk; chmod 666 /run/backed/disk");
    const disk = "<disk type='file'><source file='/run/backed/disk'/><target dev='vda'/></disk>";
    await hypervisor.start("a", prepared("a", 1, disk));
    const backup = `<domainbackup mode='pull'><server transport='unix' socket='/run/backed/socket'/>
      <disks><disk name='vda' type='file'><scratch file='/run/backed/scratch'/></disk></disks></domainbackup>`;
    await shell(`echo "${backup}" > /run/backed/xml; virsh backup-begin a /run/backed/xml`);
    await hypervisor.cancelMigration("a");
    expect(await hypervisor.signOfBackup("a")).toContain("Backup");
    expect(await hypervisor.setClock("a")).toContain("no guest agent");
  });

  it("tell what blocks a live migration, also after a hot-plug", async () => {
    const { hypervisor } = world;
    const blockers = async () =>
      Object.fromEntries(await hypervisor.migrationBlockers(await hypervisor.live(["a"])));
    await shell(
      "mkdir -m 777 /run/fixed; qemu-img create -f vmdk /run/fixed/disk 1M; chmod 666 /run/fixed/disk",
    );
    await hypervisor.start("a", prepared("a", 1));
    expect(await blockers()).toEqual({ a: { reasons: [], mayChange: false } });
    const live = await hypervisor.live(["a"]);
    await blockers();
    expect(await hypervisor.live(["a"])).toEqual(live);
    await shell("virsh attach-disk a /run/fixed/disk vdb --subdriver vmdk");
    expect(await blockers()).toEqual({ a: { reasons: [expect.stringContaining("vmdk")], mayChange: true } });
    await hypervisor.destroy("a");
    expect(await hypervisor.migrationBlockers(live)).toEqual(new Map());
  });

  it("tell a pause that is stuck from one that is complete", async () => {
    const { hypervisor } = world;
    await shell("mkdir -m 777 /run/stuck; truncate -s 1M /run/stuck/disk; chmod 666 /run/stuck/disk");
    const disk = "<disk type='file'><source file='/run/stuck/disk'/><target dev='vda'/></disk>";
    await hypervisor.start("a", prepared("a", 1, disk), { paused: true });
    expect(await hypervisor.isPauseStuck("a")).toBe(false);
    await shell("kill -STOP $(cat /run/libvirt/qemu/a.pid)");
    const isStuck = await hypervisor.isPauseStuck("a");
    await shell("kill -CONT $(cat /run/libvirt/qemu/a.pid)");
    expect(isStuck).toBe(true);
  });

  it("run each VM as its own user, and leave no process behind a destroyed one", async () => {
    const number = vmNumber(UUID);
    await world.hypervisor.start("a", prepareDefinition(definitionOf("a", 1), { number }));
    const user = async () => (await shell("ps -o uid= -C qemu-system-x86_64 || true")).trim();
    expect(await user()).toBe(String(vmUser(number)));
    await world.hypervisor.destroy("a");
    expect(await user()).toBe("");
  });

  it("start and migrate VMs of different users from one kernel file, which libvirt alone refuses", async () => {
    const [here, there] = [world.hypervisor, world.there()];
    const kernel = "/var/lib/libvirt/kernel";
    for (const { insideContext } of [own, away])
      await runTool(insideContext, ["truncate", "-s", "64K", kernel]);
    const booting = (name: string, index: number) =>
      prepared(name, index).replace("</os>", `<kernel>${kernel}</kernel></os>`);
    await there.start("a", booting("a", 1));
    await expect(there.start("b", booting("b", 2))).rejects.toThrow("Setting different DAC user");

    await here.start("b", await here.copyBootFiles("b", booting("b", 2)));
    await here.start("c", await here.copyBootFiles("c", booting("c", 3)));
    await there.receive();
    await there.copyBootFiles("b", booting("b", 2));
    await here.migrate("b", world.target);
    expect((await there.inspect()).map(({ name }) => name)).toEqual(["a", "b"]);
    await here.destroy("b");
    expect(await shell("ls /var/lib/libvirt/qemu/quorate-boot")).toBe("c\n");
  });

  it("start a VM whose security label has no model", async () => {
    const xml = definitionOf("a", 1).replace("</domain>", "<seclabel type='none'/></domain>");
    await world.hypervisor.start("a", prepareDefinition(xml, { number: vmNumber(UUID) }));
    expect(await world.hypervisor.inspect()).toMatchObject([{ name: "a", state: "running" }]);
  });

  it("keep a port's isolation when their bridge is created again", async () => {
    // libvirt isolates a port through sysfs, which shows the links of the namespace that mounted it.
    await shell("mount -t sysfs sysfs /sys");
    onTestFinished(async () => void (await shell("umount /sys")));
    const xml = definitionOf("a", 1).replace("</interface>", "<port isolated='yes'/></interface>");
    await world.hypervisor.start("a", prepareDefinition(xml, { number: vmNumber(UUID) }));
    await world.remakeBridge("a");
    expect(await world.hypervisor.replug(["a"])).toEqual(["a"]);
    expect(await shell(`ip -d link show ${tapName(vmNumber(UUID), 0)}`)).toMatch(
      /,UP.*master vmbr0.*isolated on/s,
    );
  });

  it("get the same Open vSwitch port as from libvirt when its bridge is created again", async () => {
    const bridge = "ovs-vsctl add-br ovs0 -- set bridge ovs0 datapath_type=netdev";
    await shell(`mkdir /run/openvswitch; cd /run/openvswitch; ovsdb-tool create conf.db
      ovsdb-server conf.db --remote=punix:db.sock --detach --no-chdir --pidfile
      ovs-vsctl --no-wait init; ovs-vswitchd --detach --pidfile; ${bridge}`);
    onTestFinished(
      async () => void (await shell("ovs-vsctl del-br ovs0; kill $(cat /run/openvswitch/*.pid)")),
    );
    // Frames of the userspace datapath pass no netdev hook.
    expect(await world.hypervisor.openVswitchBypass("ovs0")).toContain("kernel datapath");
    const port =
      "<virtualport type='openvswitch'/><vlan trunk='yes'><tag id='7'/><tag id='9' nativeMode='untagged'/></vlan>";
    const xml = await markOpenVswitchPorts(
      definitionOf("a", 1).replace("vmbr0'/>", `ovs0'/>${port}`),
      async () => true,
    );
    await world.hypervisor.start("a", prepareDefinition(xml, { number: vmNumber(UUID) }), {
      paused: true,
    });
    const tap = tapName(vmNumber(UUID), 0);
    const settings = () =>
      shell(`ovs-vsctl get Port ${tap} tag trunks vlan_mode -- get Interface ${tap} external_ids`);
    const fromLibvirt = await settings();
    expect(fromLibvirt).toContain("[7, 9]");
    expect(await world.hypervisor.replug(["a"])).toEqual([]);
    await shell(`ovs-vsctl del-br ovs0; ${bridge}`);
    expect(await world.hypervisor.replug(["a"])).toEqual(["a"]);
    expect(await settings()).toBe(fromLibvirt);
  });

  it("name snapshot metadata that forbids a migration, with a command that removes it", async () => {
    await shell("qemu-img create -q -f qcow2 /run/snapped.qcow2 1M; chmod 666 /run/snapped.qcow2");
    const disk =
      "<disk type='file'><driver type='qcow2'/><source file='/run/snapped.qcow2'/><target dev='vda'/></disk>";
    await world.hypervisor.start("a", prepared("a", 1, disk));
    await shell("virsh snapshot-create-as a 'last night'");
    const refusal = await world.hypervisor
      .migrate("a", world.target)
      .catch((error: { hint: string }) => error.hint);
    expect(await world.hypervisor.snapshots("a")).toEqual(["last night"]);
    await shell(/virsh .*/.exec(refusal ?? "")?.[0] ?? "");
    expect(await world.hypervisor.snapshots("a")).toEqual([]);
  });

  it("distinguish a missing libvirtd from a missing VM", async () => {
    const nowhere = createRealHypervisor(own.context, { uri: `${URI}?socket=/run/nobody` });
    const answer = await nowhere.inspect().catch((error: unknown) => (error as { code: string }).code);
    expect(answer).toBe("HYPERVISOR_DOWN");
    await nowhere.close();
  });

  it("report states and XML, and announce, without a new process each time, and fail once libvirtd is gone", async () => {
    const dying = await startLibvirtd();
    const log = join(tmpdir(), `tools-${process.pid}`);
    const hypervisor = createRealHypervisor(logging(dying.context, log), { uri: URI });
    try {
      await hypervisor.start("a", prepareDefinition(definitionOf("a", 1), { number: vmNumber(UUID) }));
      await hypervisor.inspect();
      await hypervisor.inspect();
      await hypervisor.announce("a");
      await hypervisor.announce("a");
      await hypervisor.inspect(PLACED);
      writeFileSync(log, "");
      expect(await hypervisor.inspect(PLACED)).toMatchObject([{ name: "a", state: "running" }]);
      expect(await hypervisor.live(["a"])).toMatchObject([{ name: "a" }]);
      await hypervisor.announce("a");
      expect(readFileSync(log, "utf8")).toBe("");
      expect(await hypervisor.live(["gone", "a"])).toMatchObject([{ name: "a" }]);
      await hypervisor.inspect();
      process.kill(dying.libvirtdPid, "SIGKILL");
      await expect(hypervisor.inspect()).rejects.toMatchObject({ code: "HYPERVISOR_DOWN" });
    } finally {
      await hypervisor.close();
      await dying.end();
      rmSync(log, { force: true });
    }
  });

  it("do not report a VM as destroyed when libvirtd dies before answering", async () => {
    const dying = await startLibvirtd();
    const { context, insideContext, libvirtdPid } = dying;
    const prefix = ["sh", "-c", DIES_WHEN_ASKED, String(libvirtdPid)];
    const hypervisor = createRealHypervisor(
      { ...context, commandPrefix: [...(context.commandPrefix ?? []), ...prefix] },
      { uri: URI, timeoutMs: 20_000 },
    );
    try {
      await hypervisor.start("a", prepareDefinition(definitionOf("a", 1), { number: vmNumber(UUID) }));
      const answer = await hypervisor
        .destroy("a")
        .catch((error: unknown) => (error as { code: string }).code);
      expect(answer).toBe("HYPERVISOR_DOWN");
      expect((await runTool(insideContext, ["pgrep", "-x", "qemu-system-x86"])).exitCode).toBe(0);
    } finally {
      await hypervisor.close();
      await dying.end();
    }
  });

  it("treat a numeric VM name as a name, not as a domain id", async () => {
    const { hypervisor } = world;
    const start = (name: string, index: number) => {
      const plain = definitionOf(name, index);
      return hypervisor.start(name, prepareDefinition(plain, { number: vmNumber(UUID) + index }));
    };
    await start("a", 1);
    const number = (await shell(`virsh -q -c ${URI} domid a`)).trim();
    await start(number, 2);
    await hypervisor.pause(number);
    expect(await hypervisor.inspect()).toEqual([
      { name: number, state: "paused", held: true },
      { name: "a", state: "running" },
    ]);
    await hypervisor.destroy(number);
    await hypervisor.destroy(number);
    expect(await hypervisor.inspect()).toEqual([{ name: "a", state: "running" }]);
  });

  it("a guest whose connections were reset while it was paused continues without an I/O error", async () => {
    const { hypervisor } = world;
    await shell(`
      truncate -s 16M /run/disk.raw
      printf '${WRITER}' | dd of=/run/disk.raw conv=notrunc status=none
      : > /run/said; chmod 666 /run/said
      setsid qemu-nbd --persistent --shared=0 --format=raw --bind=127.0.0.1 --port=10810 --export-name=d \
        /run/disk.raw </dev/null >/dev/null 2>&1 &
      while ! ss -Hltn | grep -q :10810; do sleep 0.02; done`);
    const disk = `${UNREACHABLE.replace("10809", "10810").replace("gone", "d")}
      <serial type='file'><source path='/run/said' append='on'/></serial>`;
    const plain = definitionOf("a", 1, disk).replace("</type>", "</type><boot dev='hd'/>");
    let changed: () => void = () => {};
    hypervisor.onChange(() => changed());
    await hypervisor.start("a", prepareDefinition(plain, { number: vmNumber(UUID) }));
    const serialOutput = async () => await shell("cat /run/said");
    await expect.poll(serialOutput, { timeout: 20_000 }).toContain("...");
    await hypervisor.pause("a");
    await shell("ss -K dst 127.0.0.1 dport = 10810");
    const before = (await serialOutput()).length;
    // Whenever QEMU pauses the guest again, the lifecycle event resumes it.
    const resumePaused = async (): Promise<void> => {
      const [vm] = await hypervisor.inspect();
      if (vm?.state === "paused") await hypervisor.resume("a");
    };
    changed = () => void resumePaused();
    await hypervisor.resume("a");
    await expect
      .poll(async () => (await serialOutput()).length, { timeout: 20_000 })
      .toBeGreaterThan(before + 10);
    expect(await serialOutput()).not.toContain("E");
    changed = () => {};
  });
});
