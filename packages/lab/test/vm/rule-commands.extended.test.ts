/** The commands that edit rules, from a cluster of the last release through its upgrade to a dead host. */
import { EXIT_CODES, type FeatureInUse } from "@quorate/contracts";
import { beforeAll, describe, expect, it, vi } from "vitest";
import { DEFINITION_DIRECTORY } from "../../src/guest/guests.ts";
import { namedProcess } from "../../src/host.ts";
import { install, withRelease } from "../../src/releases.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";

const soon = (check: () => Promise<void>) => vi.waitFor(check, { timeout: LIMIT_MS, interval: 300 });

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("the commands for rules", { timeout: 5 * LIMIT_MS }, () => {
  let product: ProductLab;

  beforeAll(async () => {
    product = await ProductLab.up("rules", { ...SIDE_BY_SIDE, guests: 3 }, (plan) =>
      withRelease(plan, "7f31c106"),
    );
    return () => product.down();
  }, 2 * LIMIT_MS);

  /** Runs the `quorate` of the version that this host has. */
  const run = (id: number, line: string) => product.lab.quorate(id, line.split(" "), LIMIT_MS);

  async function output(id: number, line: string): Promise<string> {
    const { code, stdout, stderr } = await run(id, line);
    expect(code, `${line} on node ${id}: ${stdout}${stderr}`).toBe(0);
    return stdout;
  }

  const json = async (id: number, line: string) =>
    JSON.parse(await output(id, `${line} --json`)) as Record<string, unknown>;
  const configuration = () => output(2, "config show");

  async function expectRefused(line: string, code: number, reason: string): Promise<void> {
    const before = await configuration();
    const refused = await run(2, line);
    expect(refused, line).toMatchObject({ code, stderr: expect.stringContaining(reason) as string });
    expect(await configuration()).toBe(before);
  }

  async function upgrade(...ids: number[]): Promise<void> {
    for (const id of ids) {
      const actuator = () => namedProcess(product.lab.host(id), "failover-actuator")?.pid;
      const before = actuator();
      await install(product.lab, id, "checkout");
      await soon(async () => {
        expect([before, undefined]).not.toContain(actuator());
        expect((await product.lab.exec(id, ["test", "-e", "/run/quorate/renewing"])).code).not.toBe(0);
      });
      await product.converged();
    }
  }

  async function rulesInUse(): Promise<FeatureInUse | undefined> {
    const { machines } = (await json(2, "status")) as { machines: { featuresInUse?: FeatureInUse[] } };
    return machines.featuresInUse?.find(({ feature }) => feature === "vm-rules");
  }

  it("refuse rules while a host would ignore them, but take a strict group", async () => {
    await product.converged();
    await upgrade(2);
    for (const vm of ["vm1", "vm2", "vm3"])
      await soon(async () => void (await output(2, `vm define --stopped ${DEFINITION_DIRECTORY}/${vm}.xml`)));
    const file = `${await configuration()}machines {\n\tstarts_per_node: 2\n\tvm {\n\t\tname: vm1\n\t\tprobe: agent\n\t}\n}\n`;
    for (const id of [2, 4]) await product.shell(id, `echo ${btoa(file)} | base64 -d > /tmp/rules.conf`);
    expect(await output(4, "config check /tmp/rules.conf")).toContain("has no effect");
    for (const line of [
      "vm policy vm1 --prio 5 --after vm2",
      "group add apart vm1 vm2 --soft",
      "config set rebalance=automatic",
      "config apply /tmp/rules.conf",
    ])
      await expectRefused(line, EXIT_CODES.unsafeWithoutForce, "on node 4, node 8,");
    expect(await json(2, "vm show vm1")).toMatchObject({ prio: 0 });
    expect(await json(2, "group add apart vm1 vm2")).toMatchObject({ changed: true });
    await upgrade(4, 8);
  });

  it("change something the first time only, on any host", async () => {
    for (const line of [
      "vm policy vm1 --prio 5 --move restart --relocate-after 30s",
      "vm policy vm1 --after vm2,VM3 --after-timeout 2m --hosts 4,2 --prefer 4 --failback yes",
      "vm policy vm2 --probe tcp://172.31.223.152:80 --on-failure restart --prio 1",
      "group add apart vm2 vm1 --soft",
      "group add together vm2 vm3",
      "config set starts_per_node=2 machines.rebalance_cooldown=5m",
    ]) {
      expect(await json(4, line), line).toMatchObject({ changed: true });
      const before = await configuration();
      expect(await json(8, line), line).toMatchObject({ changed: false });
      expect(await configuration()).toBe(before);
    }
    expect(await json(2, "vm show vm1")).toMatchObject({
      prio: 5,
      rules: { after: ["vm2", "vm3"], afterTimeoutMs: 120_000, hosts: [2, 4], prefer: [4], failback: true },
      groups: [{ placement: "apart", strict: false }],
    });
  });

  it("refuse mistakes and contradictions, and change nothing then", async () => {
    const { configuration: invalid, usage, noSuchThing } = EXIT_CODES;
    await expectRefused("vm policy vm2 --prio 9 --after vm1", invalid, "vm1 after vm2 after vm1");
    await expectRefused("vm policy vm2 --prio 9 --after vn3", noSuchThing, "vm3");
    await expectRefused("vm policy vm2 --prio 9 --hosts 5", noSuchThing, "node 5");
    await expectRefused("vm policy vm2 --prio 9 --probe-grace 30", usage, "30s");
    await expectRefused("vm policy vm2 --probe http://me:secret@vm2/", usage, "password");
    await expectRefused("vm policy vm1 --prefer none", invalid, "failback");
    await expectRefused("group add together vm1 vm3", invalid, "vm1 and vm2");
    await expectRefused("config set maximum_per_nod=1", usage, "maximum_per_node");
    expect(await json(2, "vm show vm2")).toMatchObject({ prio: 1 });
  });

  it("lose none of several edits at once, and accept only one half of a cycle", async () => {
    await output(2, "vm policy vm1 --clear-rules");
    const flags = ["--max-restarts 7", "--on-shutdown stay-off", "--ready-after 9s", "--hosts 2,4,8"];
    const [one, other] = await Promise.all([
      run(2, "vm policy vm1 --after vm3"),
      run(4, "vm policy vm3 --after vm1"),
      ...flags.map((flag, index) => output(product.ids[index % 3] ?? 2, `vm policy vm1 ${flag}`)),
    ]);
    expect([one.code, other.code].sort((a, b) => a - b)).toEqual([0, EXIT_CODES.configuration]);
    expect(await json(8, "vm policy vm1 --after none")).toMatchObject({
      rules: { maxRestarts: 7, onShutdown: "stay-off", readyAfterMs: 9000, hosts: [2, 4, 8] },
    });
  });

  it("follow a VM that is renamed or forgotten, while a host is dead", async () => {
    await output(2, "vm policy vm3 --after vm2");
    await product.lab.kill(8);
    await product.until(2, ({ leader, view }) => leader !== null && view?.members.includes(8) === false);
    expect(await json(2, "vm rename vm2 db")).toMatchObject({ rulesUpdated: true, groupsUpdated: true });
    expect(await configuration()).not.toContain("vm2");
    expect(await json(4, "vm policy vm3 --after db --max-restarts 1")).toMatchObject({ changed: true });
    await output(4, "vm forget --force db");
    expect(await configuration()).not.toContain("probe");
    expect(await json(4, "vm policy vm3 --after db")).toMatchObject({ changed: false });
  });

  it("keep a downgrade from losing the rules, with a remedy that works as printed", async () => {
    const { remedy = "" } = (await rulesInUse()) ?? {};
    const commands = remedy.slice(remedy.indexOf("quorate ")).split(" && ");
    for (const command of commands) await output(2, command.replace("quorate ", ""));
    await soon(async () => expect(await rulesInUse()).toBeUndefined());
  });

  it("do not claim that nothing needs to change when there is no quorum", async () => {
    await product.lab.kill(4);
    await product.until(2, ({ quorate }) => quorate === "no");
    for (const line of ["vm policy vm1 --prio 5", "vm policy vm1 --after none", "group remove a b"])
      expect((await run(2, line)).code, line).toBe(EXIT_CODES.notQuorate);
  });
});
