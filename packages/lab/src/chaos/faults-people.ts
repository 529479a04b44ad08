/** What people and their programs do to a cluster: orders, restarts, a service that ends, a cable that is touched. */
import { setTimeout as sleep } from "node:timers/promises";
import { type HostProcess, isManagedService, waitUntil } from "../processes.ts";
import { type Draft, onAll, onBoth, onMaster } from "./draft.ts";
import type { Fault } from "./fault.ts";
import { GUESTS_GO_ON, GUESTS_KEEP_MEMORY, HANDED_OVER, NOT_A_GAP } from "./faults-host.ts";
import type { Injection } from "./injection.ts";

const serviceKilled: Draft = {
  title: "kill -9 of the managed service",
  reach: [NOT_A_GAP, GUESTS_GO_ON],
  expectedCause: { asked: "struck", kind: /^service-failed: .*SIGKILL/ },
  inject: async (injection) => {
    const service = injection.processes().find(isManagedService);
    if (service === undefined) throw injection.bench.stuck(`node-${injection.node} runs no service`);
    injection.began();
    process.kill(service.pid, "SIGKILL");
  },
};

/** Read by the lab's service when it starts: so many milliseconds pass before it listens. */
const DELAY_FILE = "/run/service-delay";
/** Longer than `start_timeout`. */
const SLOW_START_MS = 35_000;

/** The next host has twice the time, and is not given up. */
const serviceSlow: Draft = {
  title: `the managed service is killed, and needs ${SLOW_START_MS / 1000} s to start on any host`,
  n: 3,
  hosts: "two-rings",
  samplesPerLab: 1,
  reach: [HANDED_OVER, GUESTS_GO_ON, { value: "service_gap_ms", limit: 2 * SLOW_START_MS }],
  expectedCause: { asked: "struck", kind: /start_timeout/ },
  inject: async (injection) => {
    const { bench, node } = injection;
    for (const id of bench.ids) await injection.shell(`echo ${SLOW_START_MS} > ${DELAY_FILE}`, id);
    await serviceKilled.inject(injection);
    await bench.observer.waitFor(({ host }) => host !== node, 2 * SLOW_START_MS);
    injection.askedMs = Date.now();
    await bench.observer.waitFor(({ kind }) => kind === "http", 2 * SLOW_START_MS);
    for (const id of bench.ids) await injection.shell(`rm ${DELAY_FILE}`, id);
  },
};

const masterMoved: Draft = {
  title: "the role moved by command",
  expectedCause: { asked: "struck", kind: /^operator: / },
  inject: (injection) =>
    injection.shell(`${injection.lab.record().quorate.join(" ")} master move ${injection.someSlave}`),
};

const nodeStopped: Draft = {
  title: "Quorate stopped, and started again 5 s later",
  samplesPerLab: 4,
  expectedCause: { asked: "other", kind: /^(peer-left|handed-over|operator): / },
  inject: (injection) => injection.stopNodes([injection.node], 5000),
};

const RENEWED_LIMIT_MS = 180_000;

/** As `systemctl restart quorate` does it: each next supervisor replaces what ran on, and the hosts take turns. */
function restarted(title: string, whom: (injection: Injection) => readonly number[]): Draft {
  return {
    title,
    hosts: "two-rings",
    samplesPerLab: 2,
    reach: [NOT_A_GAP, GUESTS_GO_ON, GUESTS_KEEP_MEMORY],
    expectedCause: null,
    inject: async (injection) => {
      const { bench, lab } = injection;
      const isService = ({ command }: HostProcess) => /\/services\/[a-z-]+\/dist\//.test(command);
      const runningOn = (id: number) => lab.processes(id).flatMap((one) => (isService(one) ? one.pid : []));
      const ids = whom(injection);
      const old = ids.flatMap(runningOn);
      injection.began();
      await Promise.all(ids.map((id) => lab.signalNamed(id, "supervisor", "SIGUSR2")));
      const isRenewed = () => {
        const now = ids.flatMap(runningOn);
        return now.length === old.length && !now.some((pid) => old.includes(pid));
      };
      if (!(await waitUntil(isRenewed, RENEWED_LIMIT_MS, 500)))
        throw bench.stuck("not all processes were replaced");
    },
  };
}

const restartedOne = restarted("Quorate restarted", ({ node }) => [node]);
const restartedAll = restarted("Quorate restarted on all hosts at once", ({ bench }) => bench.ids);

const looseCable: Draft = {
  title: "the cable loses its carrier four times within 4 s",
  samplesPerLab: 4,
  expectedCause: { asked: "struck", kind: /^no-carrier: / },
  inject: async (injection) => {
    for (let time = 0; time < 4; time += 1) {
      await injection.lab.cut(injection.node);
      await injection.healAfter(300);
      await sleep(700);
    }
  },
};

export const PEOPLES_FAULTS: readonly Fault[] = [
  onMaster("service-killed", serviceKilled, "nothing"),
  onMaster("service-slow", serviceSlow),
  onMaster("role-moved", masterMoved),
  ...onBoth("node-stopped", nodeStopped),
  ...onBoth("loose-cable", looseCable),
  ...onBoth("restart", restartedOne, "nothing"),
  onAll("restart-all", restartedAll, "nothing"),
];
