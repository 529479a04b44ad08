import { setImmediate } from "node:timers/promises";
import { type InstanceReport, QuorateError } from "@quorate/contracts";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { Blockers } from "../../src/vm/migration/blockers.ts";

const RUNNING: InstanceReport = {
  vm: "a",
  state: "running",
  placement: { term: 1, number: 1 },
  confirmed: true,
  wasOut: false,
};

beforeEach(() => void vi.useFakeTimers({ toFake: ["performance"] }));
afterEach(() => void vi.useRealTimers());

function host(answer: { reasons: string[]; mayChange: boolean } | Error) {
  const libvirt = { stamp: 1, xml: "first", answer, asked: [] as string[] };
  const blockers = new Blockers(
    {
      liveStamp: async () => String(libvirt.stamp),
      live: async (names) => names.map((name) => ({ name, xml: libvirt.xml })),
      async migrationBlockers(vms) {
        const [names, now] = [vms.map(({ name }) => name), libvirt.answer];
        libvirt.stamp += 1;
        libvirt.asked.push(...names);
        if (now instanceof Error) throw now;
        return new Map(names.map((name) => [name, now]));
      },
    },
    (error) => expect.unreachable(String(error)),
  );
  const later = async (copies = [RUNNING]) => {
    vi.advanceTimersByTime(5000);
    blockers.reported({ copies });
    await setImmediate();
    return blockers.reported({ copies }).migrationBlockers;
  };
  return { libvirt, later };
}

it("asks an ordinary VM again only when its live XML has changed", async () => {
  const { libvirt, later } = host({ reasons: [], mayChange: false });
  expect([await later(), await later(), libvirt.asked]).toEqual([undefined, undefined, ["a"]]);
  Object.assign(libvirt, { stamp: 9, xml: "second", answer: { reasons: ["one", "two"], mayChange: false } });
  expect(await later()).toEqual([{ vm: "a", why: "one; two" }]);
  expect(await later([])).toBeUndefined();
});

it("follows a blocker that the guest itself adds and removes", async () => {
  const { libvirt, later } = host({ reasons: ["mounted"], mayChange: true });
  expect(await later()).toHaveLength(1);
  libvirt.answer = { reasons: [], mayChange: true };
  expect(await later()).toBeUndefined();
});

it("leaves alone a domain that it did not start, a VM without its storage, and for a while a QEMU that hangs", async () => {
  const { libvirt, later } = host(new QuorateError("HYPERVISOR_DOWN", "No answer.", "Wait."));
  await later([{ ...RUNNING, placement: null }]);
  await later([{ ...RUNNING, unserved: true }]);
  expect(libvirt.asked).toEqual([]);
  await later();
  await later();
  expect(libvirt.asked).toEqual(["a"]);
});
