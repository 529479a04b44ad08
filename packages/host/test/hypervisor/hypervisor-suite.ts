import { describe, expect, it } from "vitest";
import { type Hypervisor, vmNumber, prepareDefinition } from "../../src/index.ts";
import type { ManagedVms, MigrationTarget } from "../../src/hypervisor/hypervisor.ts";

/** A host with its own hypervisor, and the actions that a test can apply to it from outside. */
export interface HypervisorWorld {
  readonly hypervisor: Hypervisor;
  /** Returns another driver for the same host, as after a process restart. */
  another(): Hypervisor;
  /** Defines a persistent domain with autostart, outside Quorate. */
  definePersistent(name: string, xml: string): Promise<void>;
  /** Hot-plugs a second interface into the running VM. */
  plug(name: string): Promise<void>;
  /** Recreates the host's bridge, as a network restart does. Only this VM may be running. */
  remakeBridge(name: string): Promise<void>;
  /** Takes the VM's first tap off its bridge. */
  detachTap(name: string): Promise<void>;
  /** Kills the guest's process. */
  endGuest(name: string): Promise<void>;
  /** Makes libvirtd hang until `resumeDaemon`. */
  hangDaemon(): void;
  resumeDaemon(): void;
  /** A disk whose storage does not answer. */
  unreachableDisk: { xml: string; source: string };
  /** The migration target. `there` returns a driver for that host. */
  readonly target: MigrationTarget;
  there(): Hypervisor;
}

const uuidOf = (index: number) => `00000000-0000-4000-8000-${index.toString(16).padStart(12, "0")}`;

/** Every name belongs to a VM that is placed here, and has the first UUID. */
export const PLACED: ManagedVms = () => ({ isPlaced: true, uuids: [uuidOf(1)], isComplete: true });

export function definitionOf(name: string, index: number, disk = ""): string {
  return `<domain type='qemu'><name>${name}</name><uuid>${uuidOf(index)}</uuid><memory unit='MiB'>32</memory>
<vcpu>1</vcpu><os><type arch='x86_64'>hvm</type></os><features><acpi/></features>
<devices>${disk}<interface type='bridge'><source bridge='vmbr0'/><model type='virtio'/></interface></devices></domain>`;
}

export function prepared(name: string, index: number, disk = ""): string {
  return prepareDefinition(definitionOf(name, index, disk), { number: vmNumber(uuidOf(index)) });
}

async function refusal(act: Promise<unknown>): Promise<string> {
  try {
    await act;
  } catch (error) {
    return (error as { code?: string }).code ?? String(error);
  }
  return "done";
}

/** The contract of every hypervisor. The fake is trusted because it passes the same tests. */
export function hypervisorSuite(world: () => HypervisorWorld): void {
  const states = async () => {
    const seen = await world().hypervisor.inspect();
    return seen.map(({ name, state }) => `${name} ${state}`);
  };

  describe("VMs", () => {
    it("are started, paused, resumed and destroyed, each seen at once and by another driver too", async () => {
      const { hypervisor } = world();
      await hypervisor.start("a", prepared("a", 1));
      expect(await states()).toEqual(["a running"]);
      await hypervisor.pause("a");
      expect(await states()).toEqual(["a paused"]);
      expect(await world().another().inspect()).toEqual([{ name: "a", state: "paused", held: true }]);
      await hypervisor.resume("a");
      expect(await states()).toEqual(["a running"]);
      await hypervisor.destroy("a");
      expect(await states()).toEqual([]);
      expect(await refusal(hypervisor.destroy("a"))).toBe("done");
    });

    it("must have a unique name and a unique UUID", async () => {
      const { hypervisor } = world();
      await hypervisor.start("a", prepared("a", 1));
      expect(await refusal(hypervisor.start("a", prepared("a", 2)))).toBe("MACHINE_EXISTS");
      expect(await refusal(hypervisor.start("b", prepared("b", 1)))).toBe("MACHINE_EXISTS");
      expect(await states()).toEqual(["a running"]);
      await hypervisor.destroy("a");
    });

    it("that do not exist cannot be paused or resumed", async () => {
      const { hypervisor } = world();
      expect(await refusal(hypervisor.pause("nobody"))).toBe("MACHINE_UNKNOWN");
      expect(await refusal(hypervisor.resume("nobody"))).toBe("MACHINE_UNKNOWN");
      expect(await refusal(hypervisor.askToShutDown("nobody"))).toBe("done");
      expect(await refusal(hypervisor.cancelMigration("nobody"))).toBe("done");
    });

    it("can be started paused, and announcing succeeds whether they exist or not", async () => {
      const { hypervisor } = world();
      await hypervisor.start("a", prepared("a", 1), { paused: true });
      expect(await hypervisor.inspect()).toMatchObject([{ name: "a", state: "paused", held: true }]);
      await hypervisor.resume("a");
      expect([await refusal(hypervisor.announce("a")), await refusal(hypervisor.announce("nobody"))]).toEqual(
        ["done", "done"],
      );
      expect(await hypervisor.migrationProgress("a")).toBeNull();
    });

    it("that ignore a shutdown keep running", async () => {
      const { hypervisor } = world();
      await hypervisor.start("deaf", prepared("deaf", 3));
      await hypervisor.askToShutDown("deaf");
      expect(await hypervisor.inspect()).toMatchObject([{ name: "deaf", state: "running" }]);
    });

    it("are not started from an invalid definition, or without their storage", async () => {
      const { hypervisor, unreachableDisk } = world();
      expect(await refusal(hypervisor.start("a", "<domain><name>a</name>"))).toBe("DEFINITION_BROKEN");
      const without = hypervisor.start("a", prepared("a", 1, unreachableDisk.xml));
      expect(await refusal(without)).toBe("STORAGE_UNREACHABLE");
      expect(await states()).toEqual([]);
    });
  });

  it("changes no domain that has only the name, or only the UUID, of a managed VM", async () => {
    const { hypervisor: outsider, another, target } = world();
    const hypervisor = another();
    const attempts = async (name: string) => [
      await refusal(hypervisor.pause(name)),
      await refusal(hypervisor.migrate(name, target)).then((code) => code !== "done"),
      await refusal(hypervisor.askToShutDown(name)),
      await refusal(hypervisor.destroy(name)),
    ];
    const asIfGone = ["MACHINE_UNKNOWN", true, "done", "done"];
    await hypervisor.start("a", prepared("a", 1));
    // Without a definition, the process's user shows that Quorate has started it.
    const lost: ManagedVms = () => ({ isPlaced: true, uuids: [], isComplete: false });
    const restarted = another();
    expect(await restarted.inspect(lost)).toEqual([{ name: "a", state: "running" }]);
    await restarted.destroy("a");

    await outsider.start("a", definitionOf("a", 2));
    expect(await attempts("a")).toEqual(asIfGone);
    expect(await hypervisor.live(["a"])).toEqual([]);
    expect(await hypervisor.inspect(PLACED)).toMatchObject([{ identity: "other" }]);
    for (const managed of [() => null, lost])
      expect(await hypervisor.inspect(managed)).toMatchObject([{ identity: "unknown" }]);
    expect(await hypervisor.live(["a"])).toHaveLength(1);
    expect(await attempts("a")).not.toContain("done");
    hypervisor.claim({ name: "b", uuid: uuidOf(2) });
    expect(await attempts("b")).toEqual(asIfGone);
    expect(await states()).toEqual(["a running"]);
  });

  describe("live-migrated VMs", () => {
    it("leave the source, wait paused on the target, and behave normally once resumed", async () => {
      const { hypervisor, there, target } = world();
      const other = there();
      const seen = async () => (await other.inspect(PLACED)).map(({ name, state }) => `${name} ${state}`);
      await hypervisor.start("a", prepared("a", 1));
      await hypervisor.migrate("a", target);
      expect(await hypervisor.inspect()).toEqual([]);
      expect(await seen()).toEqual(["a incoming-complete"]);
      // A restarted process on the target sees the same state.
      expect(await there().inspect(PLACED)).toEqual([{ name: "a", state: "incoming-complete" }]);
      await other.resume("a");
      expect(await seen()).toEqual(["a running"]);
      await other.pause("a");
      expect(await seen()).toEqual(["a paused"]);
      expect(await there().inspect(PLACED)).toEqual([{ name: "a", state: "paused", held: true }]);
      await other.destroy("a");
    });

    it("keep running on the source when the target refuses them", async () => {
      const { hypervisor, there, target } = world();
      const other = there();
      await other.start("a", prepared("a", 1));
      await hypervisor.start("a", prepared("a", 1));
      expect(await refusal(hypervisor.migrate("a", target))).toBe("MIGRATION_REFUSED");
      const nowhere = { ...target, address: "127.0.0.9" };
      expect(await refusal(hypervisor.migrate("a", nowhere))).toBe("MIGRATION_REFUSED");
      expect(await states()).toEqual(["a running"]);
      await other.destroy("a");
    });
  });

  it("reports every change, including a guest that dies", async () => {
    const { hypervisor, endGuest } = world();
    let wake: () => void = () => {};
    let notifications = 0;
    const listener = world().another();
    listener.onChange(() => {
      notifications += 1;
      wake();
    });
    const until = async (done: () => Promise<boolean>) => {
      for (;;) {
        const before = notifications;
        if (await done()) return;
        await new Promise<void>((resolve) => {
          wake = resolve;
          if (notifications > before) resolve();
        });
      }
    };
    // The first callback shows that the listener is connected. Later changes are reported too.
    await until(async () => notifications > 0);
    await hypervisor.start("a", prepared("a", 1));
    await until(async () => (await states()).length === 1 && notifications > 1);
    await endGuest("a");
    await until(async () => (await states()).length === 0);
    await until(async () => listener.endOf("a") === "died");
    await listener.close();
  });

  it("returns a VM's live XML, and a stamp that changes with it", async () => {
    const { hypervisor } = world();
    await hypervisor.start("a", prepared("a", 1));
    const interfaces = async () => {
      const [live] = await hypervisor.live(["nobody", "a"]);
      return live?.name === "a" ? live.xml.split("<interface ").length - 1 : null;
    };
    const mark = await hypervisor.liveStamp("a");
    expect([await interfaces(), mark === null]).toEqual([1, false]);
    expect(await hypervisor.liveStamp("a")).toBe(mark);
    await world().plug("a");
    expect(await hypervisor.liveStamp("a")).not.toBe(mark);
    expect(await interfaces()).toBe(2);
    await hypervisor.destroy("a");
    expect([await interfaces(), await hypervisor.liveStamp("a")]).toEqual([null, null]);
  });

  it("names a NIC that was taken off its bridge, and leaves it off", async () => {
    const { hypervisor, detachTap } = world();
    await hypervisor.start("a", prepared("a", 1));
    expect(await hypervisor.detachedNics(["nobody", "a"])).toEqual([]);
    await detachTap("a");
    expect(await hypervisor.replug(["a"])).toEqual([]);
    expect(await hypervisor.detachedNics(["nobody", "a"])).toMatchObject([{ vm: "a", bridge: "vmbr0" }]);
    await hypervisor.destroy("a");
  });

  it("reattaches a VM to a recreated bridge, and otherwise changes nothing", async () => {
    const { hypervisor, remakeBridge } = world();
    await hypervisor.start("a", prepared("a", 1));
    expect(await hypervisor.replug(["nobody", "a"])).toEqual([]);
    await remakeBridge("a");
    expect(await hypervisor.replug(["nobody", "a"])).toEqual(["a"]);
    expect(await hypervisor.replug(["a"])).toEqual([]);
    await hypervisor.destroy("a");
  });

  it("lists persistent domains, switches their autostart, and renames them", async () => {
    const { hypervisor, definePersistent } = world();
    await definePersistent("kept", definitionOf("kept", 9));
    const find = async () => (await hypervisor.definitions()).find(({ name }) => name === "kept");
    expect(await find()).toMatchObject({ autostart: true, persistent: true });
    expect((await find())?.xml).toContain(uuidOf(9));
    const kept = { name: "kept", uuid: uuidOf(9) };
    await hypervisor.setAutostart({ ...kept, uuid: uuidOf(7) }, false);
    expect(await hypervisor.autostarting()).toEqual(["kept"]);
    await hypervisor.setAutostart(kept, false);
    await hypervisor.setAutostart(kept, true);
    expect(await hypervisor.autostarting()).toContain("kept");
    await hypervisor.setAutostart(kept, false);
    expect((await find())?.autostart).toBe(false);
    expect(await hypervisor.autostarting()).toEqual([]);
    await hypervisor.renamePersistent(uuidOf(7), "kept");
    for (const name of ["new name", "new name", "kept"]) {
      await hypervisor.renamePersistent(uuidOf(9), name);
      expect((await hypervisor.definitions()).map((each) => each.name)).toEqual([name]);
    }
  });

  it("removes a persistent definition", async () => {
    const { hypervisor, definePersistent } = world();
    await definePersistent("removed", definitionOf("removed", 6));
    const listed = {
      name: "removed",
      uuid: uuidOf(6),
      persistent: true,
      autostart: true,
      hasSavedState: false,
    };
    expect(await hypervisor.domains()).toContainEqual(listed);
    expect([...(await hypervisor.persistentXml([uuidOf(6), uuidOf(5)])).keys()]).toEqual([uuidOf(6)]);
    await hypervisor.undefine(uuidOf(6));
    expect(await hypervisor.domains()).not.toContainEqual(listed);
  });

  it("lists transient domains too", async () => {
    const { hypervisor } = world();
    await hypervisor.start("fleeting", prepared("fleeting", 8));
    const known = (await hypervisor.definitions()).find(({ name }) => name === "fleeting");
    expect(known).toMatchObject({ persistent: false, autostart: false });
    expect(known?.xml).toContain(uuidOf(8));
    await hypervisor.destroy("fleeting");
    expect((await hypervisor.definitions()).some(({ name }) => name === "fleeting")).toBe(false);
  });

  it("reports the host's capacity", async () => {
    const { hypervisor } = world();
    const { memoryMib, vcpus } = await hypervisor.capacity();
    expect(memoryMib).toBeGreaterThan(100);
    expect(vcpus).toBeGreaterThan(0);
    await hypervisor.warmUp();
  });

  it("reports that libvirt hangs, and recovers when it answers again", async () => {
    const { hypervisor, hangDaemon, resumeDaemon } = world();
    hangDaemon();
    expect(await refusal(hypervisor.inspect())).toBe("HYPERVISOR_DOWN");
    expect(await refusal(hypervisor.pause("a"))).toBe("HYPERVISOR_DOWN");
    expect(await hypervisor.isAbsent()).toBe(false);
    resumeDaemon();
    expect(await states()).toEqual([]);
  });
}
