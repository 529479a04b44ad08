import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mentioning, temporaryDirectory } from "@quorate/testing";
import { beforeEach, describe, expect, it, vi } from "vitest";
import {
  createRealHypervisor,
  vmNumber,
  vmUser,
  prepareDefinition,
  readDefinition,
  tapName,
} from "../../src/index.ts";
import { createFakeHypervisor, FakeVms } from "../../src/hypervisor/fake-hypervisor.ts";
import { vmMac } from "../../src/definition/vm-number.ts";
import {
  domainJobsCommand,
  type DomainProcess,
  parseDomainJobs,
  parseDomainStates,
} from "../../src/hypervisor/domain-states.ts";
import { identityOf } from "../../src/hypervisor/domain-xml.ts";
import { MigrationTracker } from "../../src/hypervisor/migration-tracker.ts";
import { parseSessionStates } from "../../src/hypervisor/state-query.ts";
import { toVirshError } from "../../src/hypervisor/virsh.ts";
import { definitionOf, hypervisorSuite, type HypervisorWorld } from "./hypervisor-suite.ts";

const UNREACHABLE = `<disk type='network' device='disk'><source protocol='nbd' name='gone'>
<host name='127.0.0.1' port='10809'/></source><target dev='vda'/></disk>`;

describe("the fake hypervisor", () => {
  let world: HypervisorWorld;
  beforeEach(() => {
    const vms = new FakeVms();
    const others = new FakeVms();
    vms.others.set("10.77.0.2", others);
    vms.unreachable.add("nbd:gone");
    world = {
      hypervisor: createFakeHypervisor(vms),
      another: () => createFakeHypervisor(vms),
      definePersistent: async (name, xml) => void vms.persistentDomains.set(name, { xml, autostart: true }),
      plug: async (name) => {
        const guest = vms.guests.get(name);
        if (guest !== undefined)
          guest.xml = guest.xml.replace("<interface ", "<interface type='user'/><interface ");
      },
      remakeBridge: async (name) => void vms.unplugged.add(name),
      detachTap: async (name) => void vms.detached.add(name),
      endGuest: async (name) => vms.end(name),
      hangDaemon: () => {
        vms.isDown = true;
      },
      resumeDaemon: () => {
        vms.isDown = false;
      },
      unreachableDisk: { xml: UNREACHABLE, source: "nbd:gone" },
      target: { address: "10.77.0.2", port: 49_215, libvirtSocket: "/run/tunnel" },
      there: () => createFakeHypervisor(others),
    };
  });
  hypervisorSuite(() => world);
});

const codeOf = (act: () => unknown): string => {
  try {
    act();
  } catch (error) {
    const { code, message } = error as { code: string; message: string };
    return `${code} ${message}`;
  }
  return "done";
};

describe("a definition", () => {
  const plain = definitionOf("vm1", 1, UNREACHABLE);

  it("is parsed into the fields that Quorate uses", () => {
    const number = vmNumber("00000000-0000-4000-8000-000000000001");
    const image = {
      kind: "network",
      source: "nbd:gone",
      endpoints: [{ address: "127.0.0.1", port: 10809 }],
      storage: { kind: "nbd", name: "127.0.0.1:10809", fencing: "lease" },
    };
    expect(readDefinition(plain, "f")).toEqual({
      name: "vm1",
      uuid: "00000000-0000-4000-8000-000000000001",
      memoryMib: 32,
      vcpus: 1,
      disks: [{ ...image, target: "vda", writing: "alone", images: [image] }],
      nics: [{ kind: "bridge", source: "vmbr0", gated: true, mac: vmMac(number, 0) }],
      obstacles: [],
      elsewhere: [],
    });
  });

  it("has shared, ungated disks below a shared mount", () => {
    const disk = (file: string) =>
      `<disk type='file' device='disk'><source file='${file}'/><target dev='vdb'/></disk>`;
    const read = (file: string) => {
      const { disks, obstacles } = readDefinition(definitionOf("a", 1, disk(file)), "f", ["/srv/machines"]);
      return { kind: disks[0]?.kind, obstacles };
    };
    expect(read("/srv/machines/a/disk.raw")).toEqual({
      kind: "shared-mount",
      obstacles: [mentioning("vdb", "/srv/machines/a/disk.raw", "power device", "watchdog", "fencing")],
    });
    for (const path of ["/srv/machines", "/srv/machines2/a.raw", "/srv/machines/../own/a.raw"])
      expect(read(path).kind, path).toBe("local");
  });

  it("lists what a VM's lease cannot fence", () => {
    const local = "<disk type='file' device='disk'><source file='/a.img'/><target dev='vdb'/></disk>";
    const direct = "<interface type='direct'><source dev='eth0'/></interface>";
    const virtualSwitch =
      "<interface type='bridge'><source bridge='ovs0'/><virtualport type='openvswitch'/></interface>";
    const device = "<hostdev mode='subsystem' type='pci'/>";
    const cdrom = "<disk type='file' device='cdrom'><source file='/cd.iso'/><target dev='sda'/></disk>";
    const { obstacles } = readDefinition(
      definitionOf("a", 1, local + direct + virtualSwitch + device + cdrom),
      "f",
    );
    expect(obstacles).toEqual([
      mentioning("vdb", "/a.img"),
      mentioning("direct", "eth0"),
      mentioning("openvswitch", "ovs0", "kernel datapath"),
      mentioning(1, "<hostdev>"),
    ]);
  });

  it("is refused with the position and the cause", () => {
    expect(codeOf(() => readDefinition("<domain>\n<name>x</nam></domain>", "f.xml"))).toMatch(
      /^DEFINITION_BROKEN f\.xml:2:\d+: /,
    );
    expect(codeOf(() => readDefinition("no XML", "f.xml"))).toMatch(/^DEFINITION_BROKEN f\.xml:1:1: /);
    expect(codeOf(() => readDefinition("<network/>", "f.xml"))).toMatch(/not a <domain>/);
    expect(codeOf(() => readDefinition(plain.replace("vm1", "v:m"), "f"))).toMatch(/"v:m" cannot be/);
    expect(codeOf(() => readDefinition(plain.replace("00000000-", ""), "f"))).toMatch(
      mentioning("DEFINITION_BROKEN", "UUID"),
    );
    expect(codeOf(() => readDefinition(plain.replace("MiB", "apples"), "f"))).toMatch(
      mentioning("DEFINITION_BROKEN", "memory size"),
    );
    expect(codeOf(() => readDefinition(plain.replace("127.0.0.1", "storage.example"), "f"))).toMatch(
      mentioning('"storage.example"', "cut off"),
    );
  });

  it("is started as the VM's own user and with gated taps, whatever it specified", () => {
    const own = "<seclabel type='static' model='dac'><label>+0:+0</label></seclabel></domain>";
    const number = vmNumber("00000000-0000-4000-8000-000000000001");
    const xml = prepareDefinition(plain.replace("</domain>", own), { number });
    expect(xml.match(/<seclabel/g)).toHaveLength(1);
    expect(xml).toContain(`<label>+${vmUser(number)}:+${vmUser(number)}</label>`);
    // virsh prints this label for a running VM, and a host without AppArmor would refuse it.
    const made =
      "<seclabel type='dynamic' model='apparmor' relabel='yes'><label>libvirt-1</label></seclabel></domain>";
    expect(prepareDefinition(plain.replace("</domain>", made), { number })).not.toContain("apparmor");
    const asked = made.replace("label>libvirt-1</label", "baselabel>own</baselabel");
    expect(prepareDefinition(plain.replace("</domain>", asked), { number })).toContain("own");
    const agent = (path: string) =>
      definitionOf("a", 1, `<channel type='unix'><source mode='bind' path='${path}'/></channel>`);
    for (const directory of [
      "/run/libvirt/qemu/channel/7-a",
      "/var/lib/libvirt/qemu/channel/target/domain-7-a",
    ])
      expect(prepareDefinition(agent(`${directory}/org.qemu.guest_agent.0`), { number })).not.toContain(
        "path=",
      );
    expect(prepareDefinition(agent("/srv/a.sock"), { number })).toContain('path="/srv/a.sock"');
    // A KVM guest needs the group that may open /dev/kvm.
    const byKvm = prepareDefinition(plain.replace("type='qemu'", "type='kvm'"), { number });
    expect(byKvm).toContain(`<label>+${vmUser(number)}:kvm</label>`);
    expect(xml).toContain(`<target dev="${tapName(number, 0)}"/>`);
    expect(tapName(0xfffffff, 9)).toHaveLength(11);
    expect(readDefinition(xml, "f")).toEqual(readDefinition(plain, "f"));
  });

  it("is started so that storage errors pause the guest, unless it sets its own error policy", () => {
    const disk = (driver: string) => UNREACHABLE.replace("<source", `${driver}<source`);
    const started = (driver: string) => prepareDefinition(definitionOf("a", 1, disk(driver)), { number: 1 });
    const stop = 'error_policy="stop" rerror_policy="stop"/>';
    expect(started("")).toContain(`<driver name="qemu" ${stop}`);
    expect(started("<driver name='qemu' type='raw'/>")).toContain(`<driver name="qemu" type="raw" ${stop}`);
    expect(started("<driver name='qemu' error_policy='report'/>")).toContain(
      '<driver name="qemu" error_policy="report" rerror_policy="stop"/>',
    );
  });

  it("lists the disks whose connections it does not name", () => {
    const ceph = UNREACHABLE.replace("nbd", "rbd");
    const nowhere = "<disk type='network'><source protocol='rbd' name='p/i'/><target dev='vdb'/></disk>";
    const based = UNREACHABLE.replace("vda", "vdc").replace(
      "<target",
      "<backingStore type='file'><source file='/base'/></backingStore><target",
    );
    expect(readDefinition(definitionOf("a", 1, ceph + nowhere + based), "f").obstacles).toEqual([
      expect.stringMatching(/^disk vda .rbd:gone. .*storage_network/),
      expect.stringMatching(/^disk vdb .rbd:p.i. .*storage_network/),
      mentioning("vdc", "nbd:gone", "/base"),
    ]);
  });
});

describe("libvirt's output", () => {
  it("on states omits domains without a process, and distinguishes a migration from a pause", () => {
    const text = ["a 1 1", "b 3 1", "c 3 2", "d 3 11", "e 5 1", "f 4 1", "g 6 1"]
      .map((each) => each.split(" "))
      .map(([name, state, reason]) => `Domain: '${name}'\n  state.state=${state}\n  state.reason=${reason}\n`)
      .join("\n");
    expect(parseDomainStates(text).map(({ name, process }) => `${name} ${process}`)).toEqual([
      "a running",
      "b paused",
      "c between",
      "d starting",
      "f running",
      "g paused",
    ]);
  });

  it("in a long-lived virsh counts only if it contains nothing else", () => {
    const states = "Domain: 'a'\n  state.state=1\n  state.reason=1\n";
    const [asked, end] = ["virsh # domstats --state --list-active\n", "virsh # quorate_end_7\n"];
    const running = [{ name: "a", process: "running" }];
    expect(parseSessionStates(asked + states + end)).toEqual(running);
    expect(parseSessionStates(asked + end)).toEqual([]);
    // A virsh that was built without readline does not echo commands.
    expect(parseSessionStates(`virsh # ${states}virsh # `)).toEqual(running);
    for (const unfinished of ["", "virsh # ", asked, asked + states])
      expect(parseSessionStates(unfinished)).toBeNull();
    expect(parseSessionStates(`${asked}error: failed to connect to the hypervisor\n${end}`)).toBeNull();
    expect(parseSessionStates(`${asked}error: Reconnected to the hypervisor\n${states}${end}`)).toBeNull();
  });

  it("on jobs shows which VMs are leaving, are arriving or have arrived", async () => {
    const moved =
      "Job type:         Completed\nOperation:        Incoming migration\nTime elapsed:     2670         ms\n";
    const leaves = "Job type:         Unbounded\nOperation:        Outgoing migration\n";
    const none = "Job type:         None\n";
    const text = `<machine>a<now>${leaves}<before>${none}<machine>b<now><machine>c<now><before>${moved}<machine>d<now>${none}<before>${none}own1\n`;
    expect([...parseDomainJobs(text)]).toEqual([
      ["a", { leaving: true, arriving: false, arrived: false }],
      ["b", { leaving: false, arriving: true, arrived: false }],
      ["c", { leaving: false, arriving: true, arrived: true }],
      ["d", { leaving: false, arriving: false, arrived: false }],
    ]);
    expect(domainJobsCommand([{ name: "c", process: "paused" }])).toBe(
      "echo '<machine>c<now>'; echo <before>; domjobinfo 'c' --completed --keep-completed; hostname",
    );
  });

  it("distinguishes a deliberate pause from one caused by a failure", () => {
    const block = (name: string, reason: number) =>
      `Domain: '${name}'\n  state.state=3\n  state.reason=${reason}\n\n`;
    expect(parseDomainStates(block("backup", 1) + block("dump", 4) + block("full disk", 5))).toEqual([
      { name: "backup", process: "paused", held: true },
      { name: "dump", process: "paused", held: true },
      { name: "full disk", process: "paused" },
    ]);
    expect(parseDomainStates(block("panics", 0))).toEqual([
      { name: "panics", process: "paused", isUnexplained: true },
    ]);
  });

  it("distinguishes running domains from inactive ones", () => {
    const running = "<domain type='qemu' id='3'>\n  <name>a</name>\n</domain>";
    const defined = "<domain type='qemu'>\n  <name>b</name>\n</domain>";
    expect([running, defined].map(identityOf)).toMatchObject([
      { name: "a", isRunning: true },
      { name: "b", isRunning: false },
    ]);
  });

  it("names a domain whose metadata only libvirt can parse", () => {
    const metadata = "<metadata>\n    <unbound:name>b</unbound:name>\n  </metadata>";
    const xml = `<domain type='qemu' id='3'>\n  <name>R&amp;D</name>\n  <uuid>1</uuid>\n  ${metadata}\n</domain>`;
    expect(identityOf(xml)).toEqual({ name: "R&D", uuid: "1", isRunning: true });
  });

  it("on failures becomes a code and a remedy, and keeps the original message", () => {
    const output =
      "failed to connect to the hypervisor\nFailed to connect socket to '/run/libvirt/libvirt-sock'";
    expect(toVirshError("list", output).code).toBe("HYPERVISOR_DOWN");
    expect(toVirshError("create", "cannot set up guest memory 'pc.ram': Cannot allocate memory").code).toBe(
      "NO_MEMORY",
    );
    const refused = toVirshError("create", "Could not access KVM kernel module: Permission denied");
    expect(refused).toMatchObject({ code: "TOOL_FAILED", hint: expect.stringContaining("group kvm") });
    const hints = (output: string) => toVirshError("create", output).hint;
    expect(
      hints("Failed to connect to '/run/libvirt/qemu/swtpm/2-a-swtpm.sock': Permission denied"),
    ).toContain("swtpm_group");
    expect(hints("unsupported configuration: TPM version '2.0' is not supported")).toContain("swtpm-tools");
    expect(hints("Requested operation is not valid: network 'default' is not active")).toContain("net-start");
    const same =
      "internal error: Attempt to migrate guest to the same host 03000200-0400-0500-0006-000700080009";
    expect(hints(same)).toContain("host_uuid");
    const other = toVirshError("create", "something new");
    expect(other.code).toBe("TOOL_FAILED");
    expect(other.message).toContain("something new");
  });
});

describe("a host that is being shut down", () => {
  it("starts no more VMs", async () => {
    // The stub answers as systemd would in that state, and lets every other tool succeed.
    const stubPrefix = (state: string) => [
      "sh",
      "-c",
      `[ "$0" != systemctl ] || { echo ${state}; exit 1; }; exit 0`,
    ];
    const startOn = async (state: string) => {
      const context = { nowUs: () => 0, commandPrefix: stubPrefix(state) };
      const hypervisor = createRealHypervisor(context, { uri: "qemu:///system" });
      return await hypervisor.start("a", definitionOf("a", 1)).catch((error: unknown) => String(error));
    };
    expect(await startOn("stopping")).toContain("being shut down");
    expect(await startOn("degraded")).toBeUndefined();
  });

  it("does not restart a guest that it has shut down just after another start", async () => {
    const state = join(temporaryDirectory(), "state");
    writeFileSync(state, "running");
    const commandPrefix = ["sh", "-c", `[ "$0" != systemctl ] || cat ${state}`];
    const hypervisor = createRealHypervisor({ nowUs: () => 0, commandPrefix }, { uri: "qemu:///system" });
    await hypervisor.start("a", definitionOf("a", 1));
    writeFileSync(state, "stopping");
    expect(await hypervisor.isHostStopping()).toBe(true);
    await expect(hypervisor.start("a", definitionOf("a", 1))).rejects.toThrow("being shut down");
  });
});

describe("libvirt", () => {
  it("is absent only while its directory in /run is empty, or missing on the host itself", async ({
    onTestFinished,
  }) => {
    const run = temporaryDirectory();
    onTestFinished(() => rmSync(run, { recursive: true }));
    const statusDirectory = join(run, "libvirt/qemu");
    const isAbsent = (uri = "qemu:///system") =>
      createRealHypervisor({ nowUs: () => 0 }, { uri, statusDirectory }).isAbsent();
    expect(await isAbsent()).toBe(true);
    expect(await isAbsent("qemu:///system?socket=/run/other")).toBe(false);
    vi.stubEnv("QUORATE_IN_CONTAINER", "1");
    onTestFinished(() => void vi.unstubAllEnvs());
    expect(await isAbsent()).toBe(false);
    mkdirSync(join(run, "libvirt"));
    expect(await isAbsent()).toBe(true);
    mkdirSync(statusDirectory);
    expect(await isAbsent()).toBe(false);
  });
});

describe("the migration tracker", () => {
  const none = { leaving: false, arriving: false, arrived: false };
  const nobody = async () => new Map();
  const asked = (jobs: Partial<typeof none>) => async (domains: readonly DomainProcess[]) =>
    new Map(domains.map(({ name }) => [name, { ...none, ...jobs }]));
  const stateIn = async (
    tracker: MigrationTracker,
    process: DomainProcess["process"],
    ask: Parameters<MigrationTracker["classify"]>[1],
  ) => (await tracker.classify([{ name: "a", process }], ask, () => true)).map(({ state }) => state);

  it("queries running VMs once per incarnation, and again while one is migrating away", async () => {
    const tracker = new MigrationTracker();
    expect(await stateIn(tracker, "running", asked({ leaving: true }))).toEqual(["migrating"]);
    expect(await stateIn(tracker, "running", asked({}))).toEqual(["running"]);
    const never = () => Promise.reject(new Error("asked"));
    expect(await stateIn(tracker, "running", never)).toEqual(["running"]);
  });

  it("still reports VMs when a hung QEMU blocks libvirt's answer", async () => {
    const tracker = new MigrationTracker();
    expect(await stateIn(tracker, "running", () => Promise.reject(new Error("hangs")))).toEqual(["running"]);
  });

  it("remembers that an instance arrived by migration until it runs, even if libvirt forgets", async () => {
    const tracker = new MigrationTracker();
    expect(await stateIn(tracker, "starting", nobody)).toEqual(["incoming"]);
    expect(await stateIn(tracker, "between", asked({ arriving: true }))).toEqual(["incoming"]);
    expect(await stateIn(tracker, "paused", asked({}))).toEqual(["incoming-complete"]);
    expect(await stateIn(tracker, "running", asked({}))).toEqual(["running"]);
    expect(await stateIn(tracker, "paused", asked({}))).toEqual(["paused"]);
  });

  it("also clears libvirt's finished migration job when a poll finds the instance running before resume has returned", async () => {
    const tracker = new MigrationTracker();
    expect(await stateIn(tracker, "paused", asked({ arrived: true }))).toEqual(["incoming-complete"]);
    await stateIn(tracker, "running", () => Promise.reject(new Error("hangs")));
    const commands: string[] = [];
    await stateIn(tracker, "running", (domains) => {
      commands.push(domainJobsCommand(domains));
      return asked({ arrived: true })(domains);
    });
    expect(tracker.forgetArrival("a")).toBe(false);
    expect(commands).toEqual([expect.stringContaining("domjobinfo 'a' --completed")]);
  });

  it("does not mistake a target for a source when the migration ends between the two queries", async () => {
    const tracker = new MigrationTracker();
    expect(await stateIn(tracker, "between", asked({ arriving: false, arrived: true }))).toEqual([
      "incoming",
    ]);
    expect(await stateIn(tracker, "paused", asked({}))).toEqual(["incoming-complete"]);
    expect(await stateIn(new MigrationTracker(), "between", asked({}))).toEqual(["moved-out"]);
    expect(await stateIn(new MigrationTracker(), "between", asked({ leaving: true }))).toEqual(["migrating"]);
    expect(domainJobsCommand([{ name: "c", process: "between" }])).toBe(
      "echo '<machine>c<now>'; domjobinfo 'c'; echo <before>; domjobinfo 'c' --completed --keep-completed; hostname",
    );
  });

  it("knows its own migrations without a query, and queries libvirt after one has failed", async () => {
    const tracker = new MigrationTracker();
    await stateIn(tracker, "running", asked({}));
    const failed = tracker.track("a", async () => {
      expect(await stateIn(tracker, "running", nobody)).toEqual(["migrating"]);
      expect(await stateIn(tracker, "between", nobody)).toEqual(["moved-out"]);
      throw new Error("libvirtd is gone");
    });
    await expect(failed).rejects.toThrow("gone");
    expect(await stateIn(tracker, "running", asked({ leaving: true }))).toEqual(["migrating"]);
  });
});
