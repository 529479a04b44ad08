import { seriesLength } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { boundVms } from "../src/generators/bound.ts";
import { storedProofs } from "../src/generators/stored-proofs.ts";
import { diskMoves } from "../src/generators/disk-moves.ts";
import { fullDiskCases } from "../src/generators/full-disks.ts";
import { leaseGrace } from "../src/generators/lease-grace.ts";
import { migrations } from "../src/generators/migrations.ts";
import { ringZero } from "../src/generators/ring-zero.ts";
import { toolGenerators } from "../src/generators/tools.ts";
import { vmGenerators } from "../src/generators/vms.ts";
import { runSeed } from "../src/run.ts";
import { QUIET, type Schedule } from "../src/schedule.ts";
import { shrink } from "../src/shrink.ts";
import { sampleOf } from "./series.ts";

const SEEDS = seriesLength({ short: 1, long: 4 });

describe("virtual machines in the simulated world", () => {
  it.each(sampleOf(vmGenerators, 2).map(({ name }) => name))(
    "%s: INV-3, INV-4 and INV-7 hold, and every VM runs exactly once in the end",
    async (generator) => {
      const counts = { starts: 0, resumes: 0 };
      for (let seed = 1; seed <= SEEDS; seed += 1) {
        const { violations, faults } = await runSeed({ seed, generator });
        expect(violations, `seed ${seed}`).toEqual([]);
        counts.starts += faults["vm-start-instance"] ?? 0;
        counts.resumes += faults["vm-resume-instance"] ?? 0;
      }
      // Each run starts three VMs at the beginning. Without further starts the faults would have tested nothing.
      expect(counts.starts).toBeGreaterThan(3 * SEEDS);
      expect(counts.resumes).toBeGreaterThan(0);
    },
  );

  it.each(["machines-unprotected", "machines-unprotected-unheard"])(
    "%s: an unprotected VM keeps running, and never runs twice",
    async (generator) => {
      const { violations, faults } = await runSeed({ seed: 1, generator });
      expect(violations).toEqual([]);
      expect(faults["vm-protection"]).toBeGreaterThan(0);
    },
  );

  it.each([...boundVms, ...storedProofs])("$name: $about", async ({ name }) => {
    for (let seed = 1; seed <= SEEDS; seed += 1)
      expect((await runSeed({ seed, generator: name, nodes: 3 })).violations, `seed ${seed}`).toEqual([]);
  });

  it.each([
    ["machines-blip", 3],
    ["machines-blip", 5],
    ["machines-late-port", 3],
    ["machines-nowhere-else", 3],
    ["machines-lost-host", 3],
  ])(
    "%s with %d nodes: VMs wait for a lost host as long as relocate_after says",
    async (generator, nodes) => {
      for (let seed = 1; seed <= SEEDS; seed += 1) {
        const { violations, faults } = await runSeed({ seed, generator, nodes });
        expect(violations, `seed ${seed}`).toEqual([]);
        expect(faults["expect-started"]).toBeGreaterThan(0);
      }
    },
  );

  it.each(sampleOf([...leaseGrace, ...ringZero, ...fullDiskCases, ...migrations], 3))(
    "$name: $about",
    async ({ name }) => {
      const nodes = name === "grace-unlisted" ? 5 : 3;
      const { violations, schedule } = await runSeed({ seed: 1, generator: name, nodes });
      expect(violations).toEqual([]);
      expect(schedule.actions.length).toBeGreaterThan(5);
    },
  );

  it.each(sampleOf(diskMoves, 1))("$name: $about", async ({ name }) => {
    const { violations, faults } = await runSeed({ seed: 1, generator: name, nodes: 3 });
    expect(violations).toEqual([]);
    expect(faults["vm-moved-with-disks"]).toBeGreaterThan(0);
  });

  const storageCases = [
    "nfs-return",
    "nfs-crash",
    "nfs-blocked-migration",
    "nfs-no-quorum",
    "san-return",
    "san-no-quorum",
    "san-late-fence",
    "nfs-slow-start",
    "nfs-slow-mount",
    "nbd-slow-shutdown",
    "nbd-ignored-shutdown",
    "nbd-reset-start",
    "san-late-step",
    "nfs-hung-shutdown",
    "nfs-unheard-owner",
  ];
  it.each(sampleOf(storageCases, 2))(
    "%s: no write of an old instance arrives late, and the cluster recovers",
    async (generator) => {
      const { violations, faults } = await runSeed({ seed: 1, generator });
      expect(violations).toEqual([]);
      if (generator === "san-return") expect(faults["san-preempted"]).toBeGreaterThan(0);
    },
    120_000,
  );

  it.each(toolGenerators)("$name: $about", async ({ name }) => {
    expect((await runSeed({ seed: 2, generator: name, healUs: 1_000_000 })).violations).toEqual([]);
  });

  it.each([
    ["its master", []],
    ["a master that has never heard of it", [1, 2, 3]],
  ])("the VM of a node that is removed before its failover is started by %s", async (_, rebooted) => {
    const actions: Schedule["actions"] = [
      { atUs: 4_000_000, kind: "remove-node", node: 4 },
      ...rebooted.map((node) => ({ atUs: 6_000_000, kind: "power-cut", node, downUs: 200_000 }) as const),
    ];
    const schedule = { noise: QUIET, machines: 4, relocateAfterUs: 60_000_000, actions };
    // The lease grace takes 30 s.
    const lengths = { faultUs: 7_000_000, healUs: 37_000_000 };
    const { violations, faults } = await runSeed({
      seed: 1,
      generator: "mixed",
      nodes: 4,
      schedule,
      ...lengths,
    });
    expect(violations).toEqual([]);
    expect(faults["vm-start-instance"]).toBeGreaterThan(4);
  });

  it("a release that has failed without follow does not prevent a hold", async () => {
    const actions: Schedule["actions"] = [
      { atUs: 4_000_000, kind: "vm-command", vm: "vm1", command: "stop", via: 1 },
      { atUs: 4_000_000, kind: "vm-release", vm: "vm1" },
      { atUs: 6_000_000, kind: "vm-command", vm: "vm1", command: "hold", via: 1 },
    ];
    const schedule: Schedule = { noise: QUIET, machines: 1, libvirtTools: "ignore", actions };
    const { violations, faults } = await runSeed({
      seed: 1,
      generator: "mixed",
      schedule,
      faultUs: 7_000_000,
      healUs: 1_000_000,
    });
    expect(violations).toEqual([]);
    expect(faults).toMatchObject({ "vm-command-refused": 1, "vm-start-instance": 2 });
  });

  it("shrinking keeps the VMs of a run that fails because of them", async () => {
    const wrong = { atUs: 4_000_000, kind: "expect-started", vm: "vm1", times: 9, withinUs: 1 } as const;
    const idle = { atUs: 3_000_000, kind: "vm-end", vm: "vm2" } as const;
    const schedule: Schedule = { noise: QUIET, machines: 2, actions: [idle, wrong] };
    const options = { seed: 1, schedule, faultUs: 5_000_000 };
    const shortest = await shrink(options, await runSeed(options));
    expect([shortest.schedule.actions, shortest.violations.length]).toEqual([[wrong], 1]);
  });
});
