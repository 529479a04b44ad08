import { describe, expect, it } from "vitest";
import { GuestEventLog } from "../../src/hypervisor/guest-event-log.ts";

function logOf(...events: string[]): GuestEventLog {
  const log = new GuestEventLog();
  for (const event of events) {
    const [kind, detail] = event.split(": ");
    const line = `event '${kind}' for domain 'web 1'${detail === undefined ? "" : `: ${detail}`}`;
    expect(log.read(line), line).toBe(true);
  }
  return log;
}

const BY_GUEST = ["lifecycle: Shutdown Finished after guest request", "lifecycle: Stopped Shutdown"];

describe("the events of virsh", () => {
  it.each([
    ["shut-down", BY_GUEST],
    ["destroyed", ["lifecycle: Stopped Destroyed"]],
    ["terminated", ["lifecycle: Shutdown Finished after host request", "lifecycle: Stopped Shutdown"]],
    ["saved", ["lifecycle: Stopped Saved"]],
    ["migrated", ["lifecycle: Stopped Migrated"]],
    ["reverted", ["lifecycle: Stopped Snapshot"]],
    ["died", ["lifecycle: Stopped Failed"]],
    ["panicked", ["lifecycle: Crashed Panicked"]],
    ["panicked", ["lifecycle: Crashed Panicked", "lifecycle: Stopped Crashed"]],
    ["panicked", ["lifecycle: Crashed Panicked", "lifecycle: Stopped Shutdown"]],
    ["hung", ["watchdog: poweroff", "lifecycle: Stopped Failed"]],
    ["hung", ["watchdog: shutdown", ...BY_GUEST]],
    ["hung", ["watchdog: reset", ...BY_GUEST]],
    ["shut-down", ["watchdog: reset", "reboot", ...BY_GUEST]],
    ["shut-down", ["lifecycle: Crashed Panicked", "lifecycle: Resumed Unpaused", ...BY_GUEST]],
    [undefined, [...BY_GUEST, "lifecycle: Started Booted"]],
    [undefined, ["lifecycle: Suspended Paused"]],
  ])("show the end %s after %j", (how, events) => {
    expect(logOf(...events).ends.get("web 1")).toBe(how);
  });

  it.each([
    [["reboot"], ["reboot"]],
    [["panic-reset"], ["lifecycle: Crashed Panicked", "lifecycle: Resumed Unpaused"]],
    [
      ["watchdog-reset", "reboot"],
      ["watchdog: reset", "reboot"],
    ],
    [["watchdog-expired"], ["watchdog: none"]],
    [[], ["watchdog: pause", "lifecycle: Suspended Watchdog", "lifecycle: Resumed Unpaused"]],
  ])("show %j, once, after %j", (whats, events) => {
    const log = logOf(...events);
    expect(log.take()).toEqual(whats.map((what) => ({ vm: "web 1", what })));
    expect(log.take()).toEqual([]);
  });

  it("are ignored if they are of another kind", () => {
    expect(new GuestEventLog().read("event 'rtc-change' for domain 'a': 12")).toBe(false);
  });
});

it("knows the disk whose storage is full, until the VM is resumed", () => {
  const full = [
    "io-error-reason: /srv/a (1).raw (virtio-disk1) pause due to enospc",
    "lifecycle: Suspended I/O Error",
  ];
  expect([...logOf(...full).fullDisks]).toEqual([["web 1", "virtio-disk1"]]);
  expect(logOf(...full, "lifecycle: Resumed Unpaused").fullDisks.size).toBe(0);
});
