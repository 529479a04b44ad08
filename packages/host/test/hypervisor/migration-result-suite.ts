import { join } from "node:path";
import { temporaryDirectory } from "@quorate/testing";
import { expect, it } from "vitest";
import { runTool } from "../../src/tools/run-tool.ts";
import { definitionOf, type HypervisorWorld, PLACED, prepared } from "./hypervisor-suite.ts";
import type { OwnLibvirtd } from "./isolated-libvirtd.ts";

interface Hosts {
  readonly world: HypervisorWorld;
  /** Runs a script on the source. */
  readonly shell: (script: string) => Promise<string>;
  readonly away: OwnLibvirtd;
}

/** What a real libvirt tells about the end of a migration. */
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
