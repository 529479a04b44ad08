import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { type DebianHost, SHARED_DIRECTORY } from "../../src/debian/debian-host.ts";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { installHaltingFirmware } from "../../src/emulated/idle-vms.ts";
import {
  AFTER_FAILOVER,
  BEFORE_FAILOVER,
  defineLayers,
  SNAPSHOT_STEPS,
  withLayers,
} from "../support/external-snapshots.ts";
import { startHosts } from "./stock-cluster.ts";

const LIMIT = { timeoutMs: 300_000 };
const POLL = { timeout: 120_000, interval: 1000 };
const UP = `quorate up 172.31.223.46 172.31.223.47 172.31.223.48 --token 5000 --package ~/quorate.deb --yes
quorate config show | sed 's,^machines {,&\\nrelocate_after: 0\\nshared_mount {\\npath: ${SHARED_DIRECTORY}\\n},' > ~/shared.conf
quorate config apply ~/shared.conf`;
/** The node is frozen once the revert has passed the start guard, so it never learns of the new overlay. */
const UNREPORTED_REVERT = `pid() { cat /run/libvirt/qemu/layers.pid; }; old=$(pid)
virsh snapshot-revert layers one &
until pid | grep -vx $old; do sleep 0.02; done 2>/dev/null; systemctl kill --signal STOP quorate; wait $!; write 8`;

describe.runIf(process.arch === "x64")("external snapshots in a shared_mount, on Debian 13", () => {
  let hosts: DebianHosts;
  let first: DebianHost;
  let second: DebianHost;
  const cutPower = async () => {
    await first.cutPower();
    await second.run(`until quorate node confirm-off ${first.name} --yes; do sleep 1; done`, LIMIT);
  };

  beforeAll(async () => {
    hosts = await startHosts({ suite: "trixie" });
    [first, second] = [hosts.host(2), hosts.host(4)];
    await hosts.follow("install", [first]);
    await first.run(UP, LIMIT);
    await first.run(defineLayers(SHARED_DIRECTORY, await installHaltingFirmware(hosts)), LIMIT);
    await first.run(`quorate vm policy layers --prefer ${first.name},${second.name}`);
  }, 2 * LIMIT.timeoutMs);
  afterAll(() => hosts?.stop());
  beforeEach(({ onTestFailed }) =>
    onTestFailed(async () => {
      for (const host of hosts.hosts.filter(({ isOn }) => isOn))
        process.stderr.write((await host.try("quorate log -n 25 --service failover-actuator")).stdout);
    }),
  );

  it.each(SNAPSHOT_STEPS)("$title", async ({ script }) => {
    await first.run(withLayers(script), LIMIT);
  });

  it("waits for a host that has died before it could report a revert, and loses no write", async () => {
    await first.run(withLayers(UNREPORTED_REVERT), LIMIT);
    await cutPower();
    await expect.poll(() => second.run("quorate vm show layers --json"), POLL).toContain("a libvirt tool");
    await first.boot();
    await first.run(
      withLayers("stored; is stopped; until virsh start layers; do sleep 1; done; has 8"),
      LIMIT,
    );
  });

  it("fails over with the overlay of a revert, and reverts and deletes on the next host", async () => {
    await first.run(BEFORE_FAILOVER, LIMIT);
    await cutPower();
    await second.run(AFTER_FAILOVER, LIMIT);
  });
});
