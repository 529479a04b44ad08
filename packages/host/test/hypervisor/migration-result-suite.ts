import { join } from "node:path";
import { temporaryDirectory } from "@quorate/testing";
import { expect, it, onTestFinished } from "vitest";
import { runTool } from "../../src/tools/run-tool.ts";
import { definitionOf, type HypervisorWorld, PLACED, prepared } from "./hypervisor-suite.ts";
import type { OwnLibvirtd } from "./isolated-libvirtd.ts";

interface Hosts {
  readonly world: HypervisorWorld;
  /** Runs a script on the source. */
  readonly shell: (script: string) => Promise<string>;
  readonly away: OwnLibvirtd;
}

/** What a real libvirt tells about a migration and its end. */
export function migrationResultSuite(hosts: () => Hosts): void {
  it("confirm a migration before its source has exited, and keep each result for the next process", async () => {
    const { world, shell } = hosts();
    const { hypervisor, target } = world;
    const resultFile = join(temporaryDirectory(), "result");
    const result = () => world.another().inheritMigration("a", resultFile, target);
    await hypervisor.start("a", prepared("a", 1));
    await expect(
      hypervisor.migrate("a", { ...target, address: "127.0.0.9", resultFile }),
    ).rejects.toMatchObject({ code: "MIGRATION_REFUSED" });
    expect(await result()).toBe("failed");
    await expect
      .poll(() => shell("virsh -q migrate-getmaxdowntime a"), { timeout: 30_000 })
      .toMatch(/^300$/m);

    // libvirt looks for the exit of QEMU only every 200 ms, and its daemon is stopped meanwhile.
    const confirmed = Promise.withResolvers<void>();
    const onConfirmed = () => {
      world.hangDaemon();
      confirmed.resolve();
    };
    const migrated = hypervisor.migrate("a", { ...target, resultFile, onConfirmed });
    await Promise.race([confirmed.promise, migrated]);
    const meanwhile = [await world.there().inspect(PLACED), await result()];
    world.resumeDaemon();
    await migrated;
    expect(meanwhile).toEqual([[{ name: "a", state: "incoming-complete" }], "running"]);
    expect(await result()).toBe("completed");
  });

  it("pause a guest without KVM for its whole migration, and resume it when that is cancelled", async () => {
    const { world, shell, away } = hosts();
    const { hypervisor, target } = world;
    await hypervisor.start("a", prepared("a", 1));
    // The target accepts no memory, so the migration stays in its first round.
    const inAway = (command: string) => runTool(away.insideContext, ["sh", "-c", command]);
    const stall = `tcp dport ${target.port} meta length > 200 drop`;
    await inAway(
      `nft 'add table ip stall; add chain ip stall in { type filter hook input priority 0; }; add rule ip stall in ${stall}'`,
    );
    onTestFinished(async () => void (await inAway("nft delete table ip stall")));
    const migrated = hypervisor.migrate("a", target).catch((error: unknown) => error);
    await expect.poll(async () => (await hypervisor.migrationProgress("a"))?.round).toBe(1);
    expect(await shell("virsh -q domstate a --reason")).toContain("paused (migrating)");
    expect(await hypervisor.inspect(PLACED)).toMatchObject([{ name: "a", state: "migrating" }]);
    await hypervisor.cancelMigration("a");
    expect(await migrated).toMatchObject({ code: "MIGRATION_REFUSED" });
    expect(await shell("virsh -q domstate a")).toContain("running");
  });

  it("keep the statistics of another program's migration, and take it for no arrival after an adoption", async () => {
    const { world, away } = hosts();
    await world.hypervisor.start("a", definitionOf("a", 1));
    await world.hypervisor.migrate("a", world.target);
    const there = world.there();
    const virsh = async (line: string) => (await runTool(away.context, ["virsh", line])).output;
    await virsh("resume a");
    await there.inspect(() => null);
    expect(await virsh("domjobinfo a --completed --keep-completed")).toContain("Incoming migration");
    await virsh("suspend a");
    expect(await there.inspect(PLACED)).toEqual([{ name: "a", state: "paused", held: true }]);
  });
}
