import { afterAll, beforeAll, describe, it } from "vitest";
import { startCluster } from "../../src/emulated/cluster.ts";
import { SUITE } from "../../src/emulated/emulated-host.ts";
import { installHaltingFirmware } from "../../src/emulated/idle-vms.ts";
import { printProgress } from "../../src/emulated/progress.ts";
import { StorageBed } from "../../src/emulated/storage-bed.ts";
import { NFS } from "../../src/emulated/storage-kinds.ts";
import { ROOT } from "../stand-in-plan.ts";
import {
  AFTER_FAILOVER,
  BEFORE_FAILOVER,
  defineLayers,
  SNAPSHOT_STEPS,
  withLayers,
} from "../support/external-snapshots.ts";

/** Debian 12's libvirt cannot revert to an external snapshot. */
const CAN_REVERT = SUITE !== "bookworm";
const STEPS = CAN_REVERT ? SNAPSHOT_STEPS : SNAPSHOT_STEPS.slice(0, 2);

describe.runIf(process.arch === "x64")("external snapshots on NFS", () => {
  let bed: StorageBed;

  beforeAll(async () => {
    bed = await StorageBed.build(ROOT);
    await startCluster(bed, printProgress);
    await NFS.setUp(bed);
    await bed.hosts[0].run("quorate config set libvirt_tools=follow");
    // Before libvirt 12.1, a VM's AppArmor profile denies a merge into a backing image with which it was started.
    await bed.hosts[0].run(
      defineLayers("/srv/vms", await installHaltingFirmware(bed), { hasAppArmor: false }),
    );
    await bed.hosts[0].run(
      "until quorate status --json | grep try-restart; do sleep 1; done; systemctl try-restart libvirtd",
    );
  });
  afterAll(() => bed?.[Symbol.asyncDispose]());

  it.each(STEPS)("$title", async ({ script }) => {
    await bed.hosts[0].run(withLayers(script));
  });

  it("fails over with the newest image", async () => {
    const [first, second] = bed.hosts;
    if (CAN_REVERT) await first.run(BEFORE_FAILOVER);
    await first.cutPower();
    await second.run(CAN_REVERT ? AFTER_FAILOVER : withLayers("is running; has 1"));
  });
});
