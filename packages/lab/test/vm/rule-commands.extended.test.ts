/** The commands that edit rules, also while a host is dead. */
import { EXIT_CODES } from "@quorate/contracts";
import { beforeAll, describe, expect, it, vi } from "vitest";
import { DEFINITION_DIRECTORY } from "../../src/guest/guests.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";

const soon = (check: () => Promise<void>) => vi.waitFor(check, { timeout: LIMIT_MS, interval: 300 });

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("the commands for rules", { timeout: 5 * LIMIT_MS }, () => {
  let product: ProductLab;

  beforeAll(async () => {
    product = await ProductLab.up("rules", { ...SIDE_BY_SIDE, guests: 3 });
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

  it("take a strict group", async () => {
    await product.converged();
    for (const vm of ["vm1", "vm2", "vm3"])
      await soon(async () => void (await output(2, `vm define --stopped ${DEFINITION_DIRECTORY}/${vm}.xml`)));
    expect(await json(2, "group add apart vm1 vm2")).toMatchObject({ changed: true });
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

  it("do not claim that nothing needs to change when there is no quorum", async () => {
    await product.lab.kill(4);
    await product.until(2, ({ quorate }) => quorate === "no");
    for (const line of ["vm policy vm1 --prio 5", "vm policy vm1 --after none", "group remove a b"])
      expect((await run(2, line)).code, line).toBe(EXIT_CODES.notQuorate);
  });
});
