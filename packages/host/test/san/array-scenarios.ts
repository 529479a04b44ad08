/** The scenarios in which LIO behaves as other arrays do. They need two-controllers.sh. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { basename } from "node:path";
import { setImmediate } from "node:timers/promises";
import { type FenceTestStep, QuorateError } from "@quorate/contracts";
import { until } from "@quorate/testing";
import { attributeOf } from "../../src/storage/san/block-devices.ts";
import { Host, shell } from "./hosts.ts";
import { a, b, clearLun, joinAll, setDelay, writes } from "./shared-lun.ts";

const STORES = "/sys/kernel/config/target/core/iblock_0";
/** LIO's numbers for the ALUA states. */
const STATES = { "active/optimized": 0, standby: 2, unavailable: 3 };
/** It must outlast the few commands of a fence, and end before the disk's timeout of 30 s. */
const DELAY_MS = 15_000;

const sysfs = (device: string, name: string) => attributeOf(`/sys/block/${basename(device)}/device`, name);
const placeOf = (lun: number) => ({ path: a.path(lun), luns: [a.wwid(lun)], volume: "", partition: "" });
const surveyOf = async (lun: number) =>
  (await a.driver.fenceTest?.survey([a.wwid(lun)], placeOf(lun), []))?.luns[0];

/** The kernel learns of a new state from a later command or a rescan. */
async function setControllers(...states: (keyof typeof STATES)[]): Promise<void> {
  for (const [index, state] of states.entries())
    shell(`echo ${STATES[state]} > ${STORES}/lun2/alua/controller${index + 1}/alua_access_state`);
  await until("the hosts to see the states", () =>
    [a, b].every((host) =>
      host.paths(2).every((path, index) => {
        shell(`echo 1 > /sys/block/${basename(path)}/device/rescan`);
        return sysfs(path, "access_state") === states[index];
      }),
    ),
  );
  // The drivers scan their disks once in a turn of the event loop.
  await setImmediate();
}

/** With 1 only the array may activate a port, and with 3 a host may too. The kernel reads that at a login. */
function withAluaType(type: 1 | 3): Host {
  const sessions = "iscsiadm --mode node --targetname iqn.2026-01.test.quorate:controllers --interface a";
  shell(`for each in ${STORES}/lun2/alua/controller*; do echo ${type} > $each/alua_access_type; done
    ${sessions} --logout; udevadm settle
    for port in 1 2; do ${sessions} --portal 127.0.1.$port --login; udevadm settle; done`);
  return new Host("a", 1);
}

/** The steps of `quorate storage test`, with paths counted instead of named. */
async function fenceTest(lun: number) {
  const run = async (host: Host, step: FenceTestStep) => {
    const result = (await host.driver.fenceTest?.run(placeOf(lun), step)) ?? {};
    return Object.fromEntries(
      Object.entries(result).map(([name, each]) => [name, Array.isArray(each) ? each.length : each]),
    );
  };
  try {
    await run(a, { kind: "register" });
    const registration = await run(b, { kind: "register" });
    await run(a, { kind: "reserve" });
    const before = await run(b, { kind: "write" });
    await run(a, { kind: "fence", spared: [] });
    const after = await run(b, { kind: "write" });
    await run(a, { kind: "read" });
    await run(a, { kind: "clear" });
    return { registration, before, after };
  } catch (error) {
    if (error instanceof QuorateError) return error.message;
    throw error;
  }
}

/** Runs a fence that spares b while the array holds a write of b, and tells whether b had to wait for its disk's timeout. */
async function bystander(lun: number) {
  const run = (host: Host, step: FenceTestStep) => host.driver.fenceTest?.run(placeOf(lun), step);
  for (const host of [a, b]) await run(host, { kind: "register" });
  await run(a, { kind: "reserve" });
  const path = b.path(lun);
  const timeouts = sysfs(path, "iotmo_cnt");
  setDelay(DELAY_MS, lun);
  const options = ["if=/dev/zero", `of=${path}`, "bs=4K", "count=1", "seek=300", "oflag=direct"];
  const writer = once(spawn("dd", options, { stdio: "ignore" }), "exit");
  await until("the write to reach the array", () => / delay 0 [1-9]/.test(shell(`dmsetup status lun${lun}`)));
  await run(a, { kind: "fence", spared: [b.node] });
  setDelay(0, lun);
  const [exitCode] = (await writer) as [number];
  await run(a, { kind: "clear" });
  const answersAborted = (await surveyOf(lun))?.behaviour?.answersAborted;
  return { answersAborted, hasTimedOut: sysfs(path, "iotmo_cnt") !== timeouts, exitCode };
}

export const ARRAY_SCENARIOS: Record<string, () => Promise<unknown>> = {
  async standbyPort() {
    await setControllers("standby", "active/optimized");
    const standby = { survey: await surveyOf(2), test: await fenceTest(2) };
    await setControllers("unavailable", "active/optimized");
    return { standby, unavailable: { survey: await surveyOf(2), test: await fenceTest(2) } };
  },

  async onlyStandby() {
    const wwid = a.wwid(2);
    const probe = async () => (await a.driver.probe(wwid, 1000)).kind;
    await setControllers("active/optimized", "standby");
    const withActive = await probe();
    await setControllers("standby", "standby");
    const withoutActive = await probe();
    const ifHostsMayActivate = (await withAluaType(3).driver.probe(wwid, 1000)).kind;
    withAluaType(1);
    return { withActive, withoutActive, ifHostsMayActivate };
  },

  async sharedRegistration() {
    clearLun();
    b.addTwin(0);
    const test = await fenceTest(0);
    await joinAll();
    const nextView = await b.join(2, await b.vm(b.path(0)));
    const before = writes(b);
    await a.fence(b, 3);
    const { blocked } = await b.join(4, await b.vm(b.path(0)));
    return { test, nextView, before, blocked, fenced: writes(b) };
  },

  async droppedCommands() {
    clearLun();
    await setControllers("active/optimized", "standby");
    return { withoutTas: await bystander(2), withTas: await bystander(0) };
  },

  /** `process.argv[3]` is the manual's command that writes multipath.conf. */
  async noPathRetry() {
    const withConfiguration = async (command: string) => {
      shell(`${command}
        printf 'blacklist {\\n\\twwid .*\\n}\\nblacklist_exceptions {\\n\\twwid 3${a.wwid(2).slice(4)}\\n}\\n' >> /etc/multipath.conf
        systemctl restart multipathd`);
      await until("the map", () => shell("multipathd show maps raw format %t || true") === "active", {
        timeoutMs: 120_000,
      });
      const { noPathRetry, hasReservationKey } = (await surveyOf(2))?.behaviour ?? {};
      shell("udevadm settle; multipath -F -R 5; systemctl stop multipathd.socket multipathd.service");
      return { noPathRetry, hasReservationKey };
    };
    const defaults = "defaults {\\n\\tno_path_retry 12\\n\\treservation_key 0x1\\n}\\n";
    return {
      withoutMap: (await surveyOf(2))?.behaviour?.noPathRetry,
      manual: await withConfiguration(process.argv[3] ?? "false"),
      inDefaults: await withConfiguration(`printf '${defaults}' > /etc/multipath.conf`),
    };
  },
};
