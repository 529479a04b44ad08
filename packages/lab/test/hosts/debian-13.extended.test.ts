import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { type GuestAnswer, guestOf, GuestWatch } from "../../src/index.ts";
import { NEW } from "./manual.ts";
import { addService, firstCluster, startClusterByUp, untilWhole } from "./stock-cluster.ts";
import { copyGuestImage, installedXml } from "./stock-machine.ts";
import { SELDOM } from "../seldom.ts";

const LIMIT_MS = 90_000;

let hosts: DebianHosts;
/** Those of the first cluster. */
let cluster: readonly DebianHost[];
let guests: GuestWatch;

/** What differs from Debian 12 here: libvirt 11, QEMU 10, nft's way to print rules, systemd, iproute2. */
describe.runIf(process.arch === "x64")("Debian 13, set up by one command", () => {
  beforeAll(async () => {
    hosts = await startClusterByUp({ suite: "trixie", later: [NEW], guests: 1 });
    cluster = firstCluster(hosts);
    await hosts.follow("gates-at-boot", cluster);
    await copyGuestImage(cluster);
    guests = await GuestWatch.start(hosts.network, SELDOM);
  });
  afterAll(async () => {
    await guests?.stop();
    await hosts?.stop();
  });

  it("runs a machine, and moves it live", async () => {
    await hosts.host(4).run("cat > web1.xml", { input: installedXml("web1", guestOf(1)) });
    await hosts.follow("care", cluster);
    const before = await answer();
    await hosts.follow("live-move", cluster);
    expect((await answer()).run).toBe(before.run);
  });

  it("takes address and machine over from a host that dies, and has a new one in its place", async () => {
    const before = await answer();
    const [first, second, dead, added] = [hosts.host(2), hosts.host(4), hosts.host(8), hosts.host(NEW.id)];
    const observer = await hosts.observer();
    // This is about the failover, so the VM does not wait for its host.
    await first.run("quorate vm policy web1 --relocate-after 0");
    // The machine is there since its live move.
    if ((await untilWhole([first, second, dead])) !== dead.id) await first.run("quorate master move 8");
    expect(await untilWhole([first, second, dead])).toBe(dead.id);
    const window = observer.observe();
    const served = observer.waitFor(({ host, kind }) => host !== dead.id && kind === "http", LIMIT_MS);
    await dead.cutPower();
    expect(await served).not.toBeNull();
    const after = await answer(({ run }) => run !== before.run);
    expect(after.number).toBeGreaterThan(before.number);

    await added.boot();
    await addService(added);
    // Without the files that the VM boots, the new host would be reported as lacking them.
    await copyGuestImage([added]);
    await first.run(`quorate node replace 8 ${NEW.address} --package ~/quorate.deb --yes`);
    await untilWhole([first, second, added]);
    // It has all that it had, but no place and no valid key.
    await dead.boot();
    expect((await dead.try("quorate status")).stdout).not.toContain("3 of 3");
    await untilWhole([first, second, added]);
    expect((await answer()).run).toBe(after.run);
    expect(window.report().dualMs).toBe(0);
    window.close();
  });

  it("knows the machines' gates again when it has loaded them", async () => {
    const load = `quorate node load-gates --node-id ${NEW.id}`;
    expect(await hosts.host(NEW.id).run(`${load} && ${load}`)).toMatch(
      /^(The packet filter for VMs is loaded.*all VMs are cut off.*\n){2}$/,
    );
  });
});

async function answer(isWanted: (answer: GuestAnswer) => boolean = () => true): Promise<GuestAnswer> {
  const found = await guests.waitFor(isWanted, LIMIT_MS);
  if (found !== null) return found;
  const said = await Promise.all(cluster.map((host) => host.try("quorate vm list; quorate log -n 20")));
  throw new Error(`no answer came:\n${said.map(({ stdout, stderr }) => stdout + stderr).join("\n")}`);
}
