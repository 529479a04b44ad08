/** A running cluster of the previous release is upgraded, is used while its versions are mixed, and goes back. */
import type { Json } from "@quorate/contracts";
import { beforeAll, beforeEach, describe, expect, it } from "vitest";
import { defineGuests, guestsServe } from "../../src/guest/managed-vms.ts";
import { VmWatchers } from "../../src/guest/watchers.ts";
import { DEFAULT_TOPOLOGY, type GuestObservation } from "../../src/index.ts";
import { withRelease } from "../../src/releases.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";
import { LOW_PROBE_RATE } from "../support/probe-rate.ts";
import { changeVersion } from "./change-version.ts";
import { changesBetween, readInterfaces } from "./interfaces.ts";

const RELEASE = "1.1.0";

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")(
  "a running cluster of 1.1.0 with two VMs",
  { timeout: 240_000 },
  () => {
    let product: ProductLab;
    let watchers: VmWatchers;
    let answers: GuestObservation;
    let writes: ReturnType<VmWatchers["observe"]>;
    let upgradedInterfaces: Json;

    beforeAll(async () => {
      const topology = { ...DEFAULT_TOPOLOGY, guests: 2 };
      product = await ProductLab.up("rolling", topology, (plan) => withRelease(plan, RELEASE));
      await product.converged();
      watchers = await VmWatchers.start(product.lab, LOW_PROBE_RATE);
      [answers, writes] = [watchers.guests.observe(), watchers.observe()];
      await defineGuests(product.lab, 2, [2, 4], LIMIT_MS);
      await placements();
      return async () => {
        await watchers.stop();
        await product.down();
      };
    });

    beforeEach(({ onTestFailed }) => {
      onTestFailed(() => void process.stderr.write(`${product.logTails()}\n`));
    });

    /** Runs the `quorate` of the version that this host has. */
    async function quorate(id: number, line: string): Promise<string> {
      const { code, stdout, stderr } = await product.lab.quorate(id, line.split(" "), LIMIT_MS);
      expect(code, `${line} on node ${id}: ${stderr}`).toBe(0);
      return stdout;
    }

    async function placements(): Promise<Record<string, number | null>> {
      const running = await guestsServe(product.lab, watchers.guests, 2, LIMIT_MS);
      expect(running).not.toBeNull();
      return Object.fromEntries((running ?? []).map(({ vm, node }) => [vm, node]));
    }

    async function moveTo(targetHost: number, vm: string, node: number): Promise<void> {
      if ((await placements())[vm] !== node) await quorate(targetHost, `vm move ${vm} ${node}`);
      expect((await placements())[vm]).toBe(node);
    }

    async function expectNoGuestRestarted(): Promise<void> {
      await placements();
      expect(answers.report().map(({ runs }) => runs.length)).toEqual([1, 1]);
      expect(writes.verdict()).toEqual({ doubleStarts: [], lostWrites: 0 });
    }

    const priorities = async (id: number) => {
      const { machines: vms } = JSON.parse(await quorate(id, "vm list --json")) as {
        machines: { prio: number }[];
      };
      return vms.map(({ prio }) => prio);
    };

    it("an old master migrates VMs to and from an upgraded host, and takes its commands", async () => {
      await moveTo(4, "vm1", 2);
      await moveTo(4, "vm2", 4);
      await changeVersion(product, [2], "checkout");
      await moveTo(2, "vm2", 2);
      await moveTo(2, "vm1", 8);
      await quorate(2, "vm policy vm1 --prio 7");
      await expectNoGuestRestarted();
    });

    it("an upgraded master migrates the VMs of old hosts, and takes their commands", async () => {
      await quorate(4, "master move 2");
      await product.converged();
      await moveTo(8, "vm1", 4);
      await quorate(8, "vm policy vm2 --prio 3");
      await expectNoGuestRestarted();
    });

    it("the VMs run on while the other hosts are upgraded, and keep their policies", async () => {
      await changeVersion(product, [8, 4], "checkout");
      expect(await priorities(8)).toEqual([7, 3]);
      await quorate(8, "vm policy vm1 --prio 9");
      await quorate(8, "group add apart vm1 vm2 --soft");
      await quorate(8, "token create anna");
      await expectNoGuestRestarted();
      upgradedInterfaces = await readInterfaces(product, 2);
    });

    it("goes back to the release, keeping the changes made meanwhile", async () => {
      await changeVersion(product, [8, 4, 2], RELEASE);
      expect(await priorities(8)).toEqual([9, 3]);
      await expectNoGuestRestarted();
    });

    it("the release shows no field, route or metric that this version lacked on the same cluster", async () => {
      const changes = async () => changesBetween(await readInterfaces(product, 2), upgradedInterfaces);
      // The new processes need a moment to report everything.
      await expect.poll(changes, { timeout: LIMIT_MS }).toEqual([]);
    });

    it("the release fails over a VM whose record this version has written", async () => {
      await product.lab.kill(4);
      await expect.poll(async () => (await placements())["vm1"], { timeout: LIMIT_MS }).toBeOneOf([2, 8]);
      expect(writes.verdict()).toEqual({ doubleStarts: [], lostWrites: 0 });
    });
  },
);
