/** What a rollback, a restore and the removal of a host do with rules. Each test builds on the one before. */
import { EXIT_CODES } from "@quorate/contracts";
import { expect, it } from "vitest";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { versionOn } from "./manual.ts";
import { untilConverged } from "./stock-cluster.ts";

const POLL = { timeout: 60_000, interval: 1000 };
const LONG = { timeoutMs: 300_000 };

/** Saves the same programs on every host as its previous version, which declares the features of 1.1.0. */
const SAVE_PREVIOUS = `set -e; dpkg-deb --raw-extract ~/quorate.deb /tmp/old
sed -i -E 's/^Version: .*/&~old/; /^Features:/s/ safe-defaults//' /tmp/old/DEBIAN/control
dpkg-deb --build -Zgzip -z1 /tmp/old /tmp/old.deb; rm -r /tmp/old`;
const PACKAGES = "/var/cache/quorate/packages";

/** Runs the commands with which a hint ends. */
async function followHint(host: DebianHost, output: string, start: string): Promise<void> {
  const hint = new RegExp(`${start}.*`).exec(output)?.[0];
  expect(hint, output).toBeDefined();
  await host.run(hint ?? "", LONG);
}

/** The cluster has the VMs db, web1 and web2 with an order and a soft group. `boots` counts the boots of each. */
export function describeRuleMaintenance(bed: () => DebianHosts, boots: () => number[]): void {
  const admin = () => bed().host(2);
  const show = async (vm: string) =>
    JSON.parse(await admin().run(`quorate vm show ${vm} --json`)) as Record<string, unknown>;
  const rulesOfAll = async () => {
    const shown = [await show("db"), await show("web1"), await show("web2")];
    return shown.map(({ rules, groups }) => ({ rules, groups }));
  };
  const untilOn = (vm: string, node: unknown) =>
    expect.poll(() => show(vm), POLL).toMatchObject({ node, state: "running", health: { state: "ready" } });
  let saved: unknown;

  it("keep `upgrade --back` from 1.1.0 while a VM has its own shutdown_grace", async () => {
    const { hosts } = bed();
    for (const vm of ["db", "web1", "web2"]) await untilOn(vm, expect.any(Number));
    const before = boots();
    await admin().run(`set -e; quorate config set machines.rebalance=default starts_per_node=2
      quorate vm policy db --hosts 2,4,8 --prefer 8; quorate vm policy web2 --prefer 2,8
      quorate backup /root/cluster.backup
      ${SAVE_PREVIOUS}`);
    saved = await rulesOfAll();
    await admin().run("quorate vm policy db --shutdown-grace 90s");
    for (const host of hosts) {
      await host.run(`mkdir -p ${PACKAGES}`);
      await admin().run(`scp -q /tmp/old.deb root@${host.address}:${PACKAGES}/before.deb`);
    }
    const refused = await admin().try("quorate upgrade --back --yes", LONG);
    expect(refused.code, refused.stdout + refused.stderr).toBe(EXIT_CODES.unsafeWithoutForce);
    for (const host of hosts) expect(await versionOn(host)).not.toContain("~old");

    await followHint(admin(), refused.stderr, "quorate vm policy");
    await admin().run("quorate upgrade --back --yes", LONG);
    for (const host of hosts) expect(await versionOn(host)).toContain("~old");
    await untilConverged(hosts);
    expect(boots()).toEqual(before);
  });

  it("get their rules back from a backup, also one that was forgotten", async () => {
    await admin().run("quorate vm forget web2");
    const restore = async (): Promise<unknown> =>
      JSON.parse(await admin().run("quorate restore /root/cluster.backup --json"));
    // The VM is refused until its guest has shut down.
    await expect.poll(restore, POLL).toMatchObject({ restored: ["web2"], configuration: { kept: [] } });
    expect(await rulesOfAll()).toEqual(saved);
    expect(await admin().run("quorate config show")).toContain("starts_per_node: 2");
    expect(await restore()).toMatchObject({ restored: [], configuration: { added: [], kept: [] } });
    await admin().run("quorate vm start web2");
    await untilOn("web2", expect.any(Number));
  });

  it("keep a host that one is limited to, and leave a removed host for one that their rules allow", async () => {
    if ((await show("db"))["node"] !== 8) await admin().run("quorate vm move db 8", LONG);
    await admin().run("quorate vm policy db --hosts 8");
    const [before, configuration] = [boots(), await admin().run("quorate config show")];
    const refused = await admin().try("quorate node remove 8 --yes", LONG);
    expect(refused.code, refused.stdout + refused.stderr).toBe(EXIT_CODES.unsafeWithoutForce);
    expect(await admin().run("quorate config show")).toBe(configuration);

    const drain = await admin().try("timeout 15 quorate node drain 8");
    await followHint(admin(), drain.stdout, "quorate vm policy db");
    await untilOn("db", expect.toBeOneOf([2, 4]));
    await admin().run("quorate node undrain 8");
    await admin().run("quorate vm move db 8", LONG);

    await admin().run("quorate vm policy db --hosts 4,8 --failback yes");
    expect(await admin().run("quorate node remove 8 --yes", LONG)).toContain("db, web2");
    await untilOn("db", 4);
    const [db, , web2] = await rulesOfAll();
    expect([db?.rules, web2?.rules]).toMatchObject([{ hosts: [4] }, { prefer: [2] }]);
    expect(db?.rules).not.toHaveProperty("prefer");
    expect(boots()).toEqual(before);
  });
}
