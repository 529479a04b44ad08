import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { startTwinBed, type TwinBed } from "../../src/soak/twins/bed.ts";
import { SLOW_MIGRATION, type TwinStep } from "../../src/soak/twins/operations.ts";
import { runTwinRound } from "../../src/soak/twins/round.ts";
import type { TwinStorage } from "../../src/soak/twins/twin.ts";

let bed: TwinBed;

async function expectNoDifference(seed: number, storage: TwinStorage, steps: TwinStep[]): Promise<void> {
  const plan = { seed, storage, next: (step: number) => steps.slice(step - 1) };
  const { differences, transcript, evidence } = await runTwinRound(bed, plan, {
    settleMs: 30_000,
    log: () => {},
  });
  expect(differences, [...transcript, evidence].join("\n")).toEqual([]);
  // A command that fails for all three would prove nothing.
  expect(transcript.join("\n")).not.toContain("plain: exit");
}

describe.runIf(process.arch === "x64")("VMs beside and under Quorate behave as under plain libvirt", () => {
  beforeAll(async () => {
    bed = await startTwinBed(null, 3000);
  });
  afterAll(() => bed?.hosts.stop());

  it("on NBD: in a slow migration, with hot-plugged devices, and in a revert from an overlay or a copy", async () => {
    await expectNoDifference(1, "nbd", [
      { script: SLOW_MIGRATION },
      { script: "virsh attach-interface $vm bridge vmbr0 --model virtio --mac $mac:01 --live --config" },
      { script: "virsh attach-device $vm $dir/vdb.xml --live --config" },
      { script: "virsh change-media $vm hdc $dir/a.iso --insert --live --config" },
      { script: "virsh managedsave $vm" },
      { script: "virsh start $vm" },
      { disturbance: "move" },
      { disturbance: "power-cut" },
      { script: "virsh detach-device $vm $dir/vdb.xml --live --config" },
      { script: "virsh snapshot-create-as $vm internal" },
      { script: "virsh snapshot-create-as $vm external --disk-only --diskspec vda,file=$dir/overlay" },
      { script: "virsh snapshot-revert $vm internal --force" },
      { script: "virsh blockcopy $vm vda $dir/copy --transient-job --wait --pivot" },
      { script: "virsh snapshot-revert $vm internal --force" },
    ]);
  });

  it("with external snapshots, running and stopped", async () => {
    await expectNoDifference(2, "files", [
      { script: "virsh snapshot-create-as $vm running --memspec $dir/memory.running" },
      { script: "virsh snapshot-revert $vm running" },
      { script: "virsh managedsave $vm" },
      { script: "virsh start $vm" },
      { script: "virsh snapshot-delete $vm running" },
      { script: "virsh shutdown $vm" },
      { script: "virsh snapshot-create-as $vm stopped --disk-only" },
      { script: "virsh snapshot-revert $vm stopped" },
      { script: "virsh snapshot-delete $vm stopped" },
      { script: "virsh snapshot-create-as $vm internal" },
      { script: "virsh snapshot-create-as $vm above --disk-only" },
      { script: "virsh start $vm" },
      { script: "virsh snapshot-revert $vm internal" },
      { script: "virsh start $vm" },
    ]);
  });
});
