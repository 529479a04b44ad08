import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { vmLines, vmTable } from "@quorate/queries";
import { EXIT_CODES, QuorateError } from "@quorate/contracts";
import { revisionDigest } from "@quorate/corosync-conf";
import { type Bus, person } from "@quorate/runtime";
import { CLUSTER_CONF } from "@quorate/testing";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { DOMAINS, HUGE_DOMAIN, RUNNING_DOMAINS } from "./domain-fixture.ts";
import { confirmOff } from "../../src/commands/node/confirm-off.ts";
import { LocalBus } from "./local-bus.ts";
import { serveCommands } from "./serve-commands.ts";
import {
  copy,
  known,
  record,
  replicated,
  report,
  WAITS,
  withReplicated,
} from "@quorate/queries/test/vm-fixture";
import { runProgram } from "../run-program.ts";
import { quorum } from "../status-fixture.ts";

describe("the VM commands", () => {
  const local = new LocalBus();
  const { directory, where } = local;
  const buses: Bus[] = [];
  let leader: number | null = 4;
  let own = known();
  let startsOn = 4;
  let saved: string | null = null;
  let configText = CLUSTER_CONF;
  const requests: object[] = [];

  async function serve(node: number): Promise<Bus> {
    const bus = await local.connect(node);
    buses.push(bus);
    bus.serve("failover-actuator", "machines", () => own);
    serveCommands(bus, (command, { by }) => {
      requests.push({ node, ...command, by });
      return { node: 2 };
    });
    return bus;
  }

  beforeAll(async () => {
    await local.start();
    const bus = await serve(4);
    await serve(2);
    const ref = { term: 1, version: 1, digest: revisionDigest(CLUSTER_CONF) };
    bus.serve("config-distributor", "status", () => ({
      stored: ref,
      committed: ref,
      fileNote: null,
      text: configText,
      problems: [],
    }));
    bus.serve("quorum-evaluator", "status", () => ({ quorum: { ...quorum, leader } }));
    bus.serve("failover-actuator", "machine-devices", ({ vm }) => {
      if (vm !== "web") throw new QuorateError("MACHINE_UNKNOWN", "No host has its definition.", "");
      const disk = { target: "vda", source: "nbd://10.0.9.1/web", storage: "10.0.9.1:10809", kind: "nbd" };
      const disks = [{ ...disk, fencing: "lease" as const, isReadOnly: false }];
      const nics = [{ mac: "52:54:00:00:00:01", kind: "bridge", source: "vmbr0", isGated: true }];
      return { devices: { uuid: "u", disks, nics, differAtNextStart: false } };
    });
    bus.serve("failover-actuator", "machine-plan", ({ down }) => ({
      term: 1,
      placed: down.map((from) => ({ vm: "web", from, to: 8 })),
      left: [
        { vm: "db", reason: { code: "VM_NO_ROOM" as const, message: WAITS } },
        { vm: "raw", reason: { code: "VM_WAITS_FOR_DEVICE" as const, message: "raw waits for it." } },
      ],
      unreachable: [{ node: 8, storage: "10.0.9.1:10809" }],
      orderedWithinMs: 2500,
    }));
    bus.serve("failover-actuator", "machine-plan-network", () => ({
      term: 1,
      moved: [{ vm: "web", to: 8 }],
      left: [
        {
          vm: "db",
          reason: { code: "VM_LOCAL_STORAGE" as const, message: "The disk of db is on node 2 only." },
        },
      ],
    }));
    bus.serve("failover-actuator", "machine-confirm-off", ({ node }) => {
      requests.push({ off: node });
      return {
        term: 7,
        placed: [{ vm: "raw", to: 4 }],
        left: [{ vm: "db", reason: { code: "VM_NO_ROOM" as const, message: WAITS } }],
      };
    });
    bus.serve("failover-actuator", "machine-discover", () => ({
      domains: [...DOMAINS, HUGE_DOMAIN, ...RUNNING_DOMAINS].map((domain) =>
        domain.name === saved ? { ...domain, hasSavedState: true, problem: "It has a saved state." } : domain,
      ),
    }));
    buses[1]?.serve("failover-actuator", "machine-discover", () => ({
      ...{ domains: RUNNING_DOMAINS, processor: "x" },
    }));
    bus.serve("failover-actuator", "machine-plan-arrival", ({ hosts }) => {
      requests.push({ hosts });
      return hosts.some(({ node }) => node === 2) ? { to: 2, why: null } : { to: null, why: "it is full" };
    });
    bus.serve("failover-actuator", "machine-define", ({ xml }) => {
      if (xml === "<old1/>") {
        own = known({ reports: [report(startsOn, [record("old1")], ["old1"])], table: [], blocked: [] });
        return { vm: "old1", obstacles: [], warnings: ["root_squash"] };
      }
      if (xml === "<db/>") return { vm: "db", obstacles: [] };
      throw new QuorateError("DEFINITION_BROKEN", "the definition:2:3: no name.", "Give it one.");
    });
  });
  afterAll(() => local.remove());
  beforeEach(() => {
    leader = 4;
    own = known();
    requests.length = 0;
  });

  const quorate = (...args: string[]) => runProgram(...args, ...where);

  it("list and show the VMs, and report when there is no master", async () => {
    expect((await quorate("vm", "list")).out).toBe(vmTable(vmLines(own, own)));
    expect((await quorate("vm", "show", "web")).out).toBe(
      `name         web
node         2
state        running
wanted       running
priority     0
memory       96 MiB
vcpus        1
relocatable  yes
disk         vda: nbd://10.0.9.1/web
nic          52:54:00:00:00:01 on bridge vmbr0
fencing      a failed host's access ends with its lease
instance     on node 2, running
`,
    );
    expect((await quorate("vm", "show", "db")).out).toContain(`waits        ${WAITS}`);
    expect((await quorate("vm", "show", "db")).out).toMatch(/^devices +unknown: No host has its definition/m);
    leader = null;
    expect((await quorate("vm", "list")).out).toContain("No master is known");
    const missing = await quorate("vm", "show", "nobody");
    expect(missing.code).not.toBe(0);
    expect(missing.errors).toContain("Quorate manages no VM nobody.");
    expect((await quorate("vm", "show", "web-1")).errors).toContain("Did you mean web?");
  });

  it("replicate a VM only with consent, and then show its copies", async () => {
    const disks = [{ target: "vda", path: "/images/2.img", copyPath: "/images/4.img", sizeBytes: 2 ** 30 }];
    const plan = { from: 2, to: 4, disks, port: 17_400, resyncMibPerS: 100, needsSwitch: false };
    const served = buses[0]?.serve("failover-actuator", "machine-replicate", (body) => {
      if (!body.isDryRun) {
        requests.push(body);
        own = withReplicated([replicated("web", [copy(2, "current"), copy(4, "current")])]);
      }
      return { plan: { action: "replicate" as const, ...plan } };
    });
    onTestFinished(() => served?.unsubscribe());
    await quorate("vm", "list");
    const replicate = (...flags: string[]) => quorate("vm", "replicate", "web", ...flags);
    expect((await replicate("--directory", "images", "--yes")).code).toBe(EXIT_CODES.usage);
    expect(await replicate()).toMatchObject({
      code: EXIT_CODES.usage,
      out: expect.stringContaining("17400"),
    });
    expect(requests).toEqual([]);
    const { out } = await replicate("--directory", "/images/", "--yes", "--json");
    expect(JSON.parse(out)).toMatchObject({ machines: [{ vm: "web", confirmedCurrent: true }] });
    expect(requests).toMatchObject([{ vm: "web", to: 4, directory: "/images" }]);
    expect((await quorate("vm", "show", "web")).out).toContain("on node 4: current");
    // The command would wait for the shutdown of a VM that runs.
    own = { ...own, reports: own.reports.map((each) => ({ ...each, copies: [] })), table: [] };
    for (const each of own.reports.flatMap(({ records }) => records))
      Object.assign(each, { wanted: "stopped", released: { to: null } });
    expect(JSON.parse((await quorate("vm", "forget", "web", "--json")).out).replication.copies).toHaveLength(
      2,
    );
  });

  it("send the desired state to this node, for stopped VMs too", async () => {
    expect((await quorate("vm", "start", "OLD")).code).toBe(0);
    expect((await quorate("vm", "policy", "web", "--prio", "7")).code).toBe(0);
    expect(requests).toMatchObject([
      { node: 4, kind: "start", vms: ["old"] },
      { node: 4, kind: "policy", vm: "web", prio: 7, by: { user: person() } },
    ]);
    expect(requests.at(-1)).toMatchObject({
      by: { command: expect.stringMatching(/^quorate vm policy.* 7/) },
    });
  });

  it("set and reset a VM's own relocate_after", async () => {
    const policy = (time: string) => quorate("vm", "policy", "web", "--relocate-after", time);
    for (const mistaken of ["30", "soon", "-1", "25h"])
      expect((await policy(mistaken)).errors).toContain("Give a");
    expect(requests).toEqual([]);
    for (const time of ["30s", "1.5 min", "2500", "0", "default"]) await policy(time);
    expect(requests).toMatchObject(
      [30_000, 90_000, 2500, 0, null].map((relocateAfterMs) => ({ vm: "web", relocateAfterMs })),
    );
  });

  it("refuse a group that cannot hold", async () => {
    onTestFinished(() => void (configText = CLUSTER_CONF));
    configText = `${CLUSTER_CONF}machines {\n}\n`;
    expect((await quorate(..."group add apart web db raw old".split(" "))).errors).toContain("only 3 hosts");
  });

  it("show a VM's move policy", async () => {
    own = known({ reports: [report(2, [{ ...record("web"), move: "restart" }], ["web"])] });
    expect(JSON.parse((await quorate("vm", "show", "web", "--json")).out)).toMatchObject({ move: "restart" });
    expect((await quorate("vm", "show", "web")).out).toMatch(/^policy .*restarted/m);
  });

  it("show the remedy for a VM that needs proof that its host is off", async () => {
    expect((await quorate("vm", "show", "raw")).out).toContain("quorate node confirm-off 4");
    own = known({ powerDevices: [4] });
    expect((await quorate("vm", "show", "raw")).out).toContain("its power device switches it off first");
    expect((await quorate("vm", "show", "web")).out).not.toContain("silent");
  });

  it("call hosts by their names and accept those, but leave a VM named like a node alone", async () => {
    const configure = (text: string) => {
      configText = text;
      writeFileSync(join(directory, "state", "config", "running.conf"), text);
    };
    const named = CLUSTER_CONF.replaceAll(/nodeid: (\d+)/g, "$&\n\t\tname: h$1");
    configure(`${named}machines {\n}\n`);
    onTestFinished(() => configure(CLUSTER_CONF));
    expect((await quorate("vm", "list")).out).toMatch(/^web +h2 +running/m);
    expect((await quorate("vm", "show", "raw")).out).toContain("quorate node confirm-off h4");
    const plan = await quorate("plan", "--if", "h2 down");
    expect(plan.out).toContain("h8");
    expect(plan.out).not.toMatch(/node \d/i);
    expect((await quorate("vm", "show", "raw", "--json")).out).not.toContain("h4");
    await confirmOff({ runDir: where[1] }, "h2", () => Promise.resolve("h2"));
    expect(requests).toEqual([{ off: 2 }]);
    own = known({
      filtered: { namesLikeHosts: ["node 8"] },
      reports: [report(2, [record("node 8")], ["node 8"])],
      table: [],
      blocked: [],
    });
    expect((await quorate("vm", "list")).out).toMatch(/^node 8 +h2 +running/m);
  });

  it("show the master's plan, and refuse an invalid --if", async () => {
    expect((await quorate("plan", "--if", "node 2 down")).out).toBe(
      `Without node 2, VMs are started on other hosts within 2.5 s of the failure:
web: from node 2 to node 8
db: would not run. ${WAITS}
raw: would wait. raw waits for it.
Storage 10.0.9.1:10809 does not answer node 8, so VMs that need it are not started there.
`,
    );
    expect((await quorate("plan", "--if", "node 2 loses vmbr0")).out).toBe(
      `If nobody reaches node 2 on vmbr0 while the others reach each other there:
web: live-migrates to node 8
db: stays there, and cannot be reached. The disk of db is on node 2 only.
`,
    );
    expect((await quorate("plan", "--if", "node 2 up")).errors).toContain('quorate plan --if "node 4 down"');
    leader = null;
    expect((await quorate("plan", "--if", "node 2 down")).errors).toContain("There is no master");
  });

  it("report at once why a VM is not moved", async () => {
    own = { ...known(), refusedMoves: [{ vm: "web", to: 4, why: "that node is full" }] };
    const moved = await quorate("vm", "move", "web", "4");
    expect(moved.errors).toContain("web stays on node 2 and is not moved to node 4: that node is full.");
    expect(moved.code).not.toBe(0);
  });

  it("do not say that a VM stays on a host that is lost", async () => {
    own = { ...known({ silent: [2] }), refusedMoves: [{ vm: "web", to: 4, why: "its host is gone" }] };
    expect((await quorate("vm", "move", "web", "4")).errors).toContain("web is not moved to node 4");
  });

  it("pass on the node's refusal of a definition", async () => {
    const file = join(directory, "vm.xml");
    writeFileSync(file, "<domain/>");
    const refused = await quorate("vm", "define", file);
    expect(refused.code).toBe(EXIT_CODES.configuration);
    expect(refused.errors).toContain(`${file}:2:3: no name.`);
    expect(refused.errors).toContain("Give it one.");
  });

  it("define many files at once, and skip only those that are refused", async () => {
    const files = ["one", "broken", "two"].map((name) => join(directory, `${name}.xml`));
    for (const file of files) writeFileSync(file, file.includes("broken") ? "<domain/>" : "<old1/>");
    const result = await quorate("vm", "define", ...files);
    expect(result.code).toBe(EXIT_CODES.configuration);
    expect(result.out).toContain("2 of 3 VMs are managed by Quorate, on node 4.");
    expect(result.out).toContain(`${files[1]} was refused:\nquorate: ${files[1]}:2:3: no name.`);
    const { machines, refused } = JSON.parse((await quorate("vm", "define", ...files, "--json")).out);
    expect(machines.map(({ vm }: { vm: string }) => vm)).toEqual(["old1", "old1"]);
    expect(refused).toMatchObject([{ file: files[1], error: { code: "DEFINITION_BROKEN" } }]);
  });

  it("name the node on which a defined VM has started, and none for one that has not", async () => {
    const file = join(directory, "first.xml");
    writeFileSync(file, "<db/>");
    expect((await quorate("vm", "define", file)).out).toBe(
      `db is managed by Quorate, and does not run yet. ${WAITS}\n`,
    );
    writeFileSync(file, "<old1/>");
    expect((await quorate("vm", "define", file, "--stopped")).out).not.toContain("node");
    startsOn = 2;
    const { out } = await quorate("vm", "define", file, "--json");
    startsOn = 4;
    expect(JSON.parse(out)).toMatchObject({ vm: "old1", node: 2, running: true });
  });

  it("define a libvirt domain by its name", async () => {
    expect((await quorate("vm", "discover")).out).toContain("quorate vm define --domain NAME --node 4");
    expect((await quorate("vm", "define", "--domain", "old1")).out).toContain(
      "old1 is managed by Quorate, on node 4.",
    );
    expect((await quorate("vm", "define", "--domain", "none")).errors).toContain("vm discover");
    expect((await quorate("vm", "define", "--domain", "huge")).errors).toContain("of huge has 293 KiB;");
    expect((await quorate("vm", "define")).code).toBe(EXIT_CODES.usage);
  });

  it("do not boot a libvirt domain afresh whose memory is saved", async () => {
    saved = "old1";
    onTestFinished(() => void (saved = null));
    expect((await quorate("vm", "define", "--domain", "old1")).errors).toContain("saved state");
  });

  it("show the adoption plan for each unmanaged VM, and change nothing without confirmation", async () => {
    expect((await quorate("vm", "adopt", "--all", "--dry-run")).out).toBe(
      `gpu1: is left alone: it has the PCI device 3b:00 of this host
  what to do: Take it out.
huge: is left alone: huge: it is too large.
  what to do: See: virsh dumpxml huge
odd: is left alone: odd:1:1: no memory. Give it some.
  what to do: See: virsh dumpxml odd
old1: off; is taken over as it is
web5: running; live-migrates to node 2
Nothing was done (--dry-run).
`,
    );
    // The unmanaged VMs that run on the target count against its capacity.
    expect(requests).toEqual([{ hosts: [{ node: 2, memoryMib: 1024, vcpus: 4 }] }]);
    expect((await quorate("vm", "adopt", "web5")).errors).toContain("--yes");
    expect((await quorate("vm", "adopt", "old1", "--yes")).out).toContain(
      "old1:\n  warning: root_squash\nold1 is managed by Quorate, on node 4.\n",
    );
    expect((await quorate("vm", "adopt", "none")).errors).toContain(
      "has no VM none that Quorate does not manage yet",
    );
    expect((await quorate("vm", "adopt")).code).toBe(EXIT_CODES.usage);
  });

  it("require the operator's explicit confirmation that a host is off", async () => {
    const refused = await quorate("node", "confirm-off", "2");
    expect(refused.code).toBe(EXIT_CODES.usage);
    expect(refused.errors).toContain("--yes");
    const asked: string[] = [];
    const typing = (text: string) => (prompt: string) => {
      asked.push(prompt);
      return Promise.resolve(text);
    };
    const paths = { runDir: where[1] };
    await expect(confirmOff(paths, "2", typing("yes"))).rejects.toThrow("nothing was done");
    expect(asked[0]).toContain("each of them runs twice");
    expect(requests).toEqual([]);
    await confirmOff(paths, "2", typing("2"));
    const result = await quorate("node", "confirm-off", "2", "--yes");
    expect(result.out).toBe(
      `Node 2 counts as off now. Keep its host off until its VMs run elsewhere.
raw: starts on node 4
db: still waits. ${WAITS}
`,
    );
    expect(requests).toEqual([{ off: 2 }, { off: 2 }]);
    expect((await quorate("node", "confirm-off", "99", "--yes")).code).toBe(EXIT_CODES.noSuchThing);
    leader = null;
    expect((await quorate("node", "confirm-off", "2", "--yes")).errors).toContain("There is no master");
  });
});
