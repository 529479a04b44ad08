/** Stock hosts with running VMs go from 7fccb395 to this version, get a second ring, and go back. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { plugManagement } from "../../src/bench/twins/hosts.ts";
import { makeReleasedPackage } from "../../src/releases.ts";
import { bridgeOf, ipBatch } from "../../src/switch.ts";
import { MaintenanceBed, POLL } from "./maintenance-bed.ts";

const LONG = { timeoutMs: 600_000 };
const TOKEN_SECONDS = 3;
const INSTALL_RELEASED = "apt-get install -y --allow-downgrades ~/released.deb";

describe.runIf(process.arch === "x64")("VMs on hosts that ran 7fccb395", { timeout: 900_000 }, () => {
  let bed: MaintenanceBed;

  beforeAll(async () => {
    bed = await MaintenanceBed.start(3, {}, async (host) => {
      await makeReleasedPackage(host, "7fccb395");
      await host.run(INSTALL_RELEASED);
    });
  });
  afterAll(() => bed?.stop());

  /** Whether each host's kernel keeps its VM's gate open for longer than the node lease. */
  async function graces(): Promise<boolean[]> {
    const sets = await bed.onAll("nft list set inet quorate_machines user");
    return sets.map((set) => Number(/timeout (\d+)s/.exec(set)?.[1] ?? 0) >= TOKEN_SECONDS);
  }

  async function expectUndisturbed(): Promise<void> {
    expect(await bed.settle()).toEqual([1, 1, 1]);
    const logs = await bed.onAll("cat /var/lib/quorate/log/failover-actuator.log");
    expect(logs.join("").match(/VM_LEASE_LAPSED|VM_GATE_LATE|TABLES_LOST/g)).toBeNull();
  }

  /** The users of each host's nats-server and membership. */
  async function users(): Promise<string[]> {
    const pids = "$(cut -d ' ' -f 1 /run/quorate/pids/nats-server.pid /run/quorate/pids/membership.pid)";
    return [...new Set(await bed.onAll(`for pid in ${pids}; do ps -o user:32= -p $pid; done | xargs`))].map(
      (line) => line.trim(),
    );
  }

  async function upgrade(): Promise<void> {
    await bed.first.run("quorate upgrade ~/quorate.deb --yes", LONG);
    await expect.poll(graces, POLL).toEqual([true, true, true]);
    expect(await users()).toEqual(["quorate-bus quorate-membership"]);
    await expectUndisturbed();
  }

  it("get a lease grace with the upgrade", async () => {
    expect(await graces()).toEqual([false, false, false]);
    await upgrade();
  });

  it("run on while the hosts get the ring that check advises", async () => {
    await ipBatch(bed.hosts.network.switchPid(), [`link add ${bridgeOf(1)} up type bridge`]);
    for (const host of bed.cluster) await plugManagement(bed.hosts, host);
    const [advice = "false"] =
      /quorate up .*/.exec((await bed.first.try("quorate check", LONG)).stdout) ?? [];
    await bed.first.run(`${advice} --yes`, LONG);
    expect((await bed.first.run("quorate config show")).match(/ring1_addr/g)).toHaveLength(3);
    await expectUndisturbed();
  });

  it("stay on this version while a token has an expiry", async () => {
    await bed.first.run("quorate token create anna --expires 1h");
    const { code, stdout, stderr } = await bed.first.try("quorate upgrade --back --yes", LONG);
    expect([code === 0, stdout + stderr]).toEqual([false, expect.stringContaining("quorate token")]);
    await bed.first.run("quorate token revoke anna");
  });

  it("lose the grace before upgrade --back installs that release", async () => {
    await bed.first.run("quorate upgrade --back --yes", LONG);
    for (const version of await bed.onAll("quorate --version")) expect(version).toContain("7fccb395");
    expect(await users()).toEqual(["root root"]);
    expect(await graces()).toEqual([false, false, false]);
    await expectUndisturbed();
  });

  it("have no grace while one host is back on that release", async () => {
    await upgrade();
    const old = bed.hosts.host(8);
    await old.run(
      "touch /run/quorate/downgrade; while quorate status --json | grep -q lease-grace; do sleep 1; done",
      LONG,
    );
    expect(await graces()).toEqual([false, false, false]);
    const renewals = async () => (await old.run("quorate log -n 10000")).split("processes_renewed").length;
    const before = await renewals();
    await old.run(INSTALL_RELEASED, LONG);
    await expect.poll(renewals, POLL).toBeGreaterThan(before);
    expect(await bed.first.try("quorate token create anna --role vm-operator")).not.toMatchObject({
      code: 0,
    });
    await expectUndisturbed();
    expect(await graces()).toEqual([false, false, false]);
  });

  it("fail over in that mixed cluster", async () => {
    const host = bed.hosts.host(4);
    await host.cutPower();
    await expect.poll(async () => (await bed.vmNodes())[1], POLL).not.toBeOneOf([2, null]);
    await host.boot();
    await plugManagement(bed.hosts, host);
    expect(await bed.settle()).toEqual([1, 2, 1]);
  });
});
