/** Faults caused by operators and their programs: commands, restarts, a service that exits, a loose cable. */
import { setTimeout as sleep } from "node:timers/promises";
import { type HostProcess, isManagedService, waitUntil } from "../../processes.ts";
import { type FaultDraft, onAll, onBoth, onMaster } from "../fault-builders.ts";
import type { Fault } from "../fault.ts";
import { GUESTS_KEEP_RUNNING, GUESTS_KEEP_MEMORY, HANDED_OVER, NO_OUTAGE } from "./host.ts";
import type { Injection } from "../injection.ts";

const serviceKilled: FaultDraft = {
  title: "kill -9 of the managed service",
  targets: [NO_OUTAGE, GUESTS_KEEP_RUNNING],
  expectedCause: { asked: "struck", kind: /^service-failed: .*SIGKILL/ },
  inject: async (injection) => {
    const service = injection.processes().find(isManagedService);
    if (service === undefined) throw injection.bench.error(`node-${injection.node} runs no service`);
    injection.began();
    process.kill(service.pid, "SIGKILL");
  },
};

/** The lab's service reads this file at start, and waits that many milliseconds before it listens. */
const DELAY_FILE = "/run/service-delay";
/** Longer than `start_timeout`. */
const SLOW_START_MS = 35_000;

/** The next master allows the service twice the time, so the service does start there. */
const serviceSlow: FaultDraft = {
  title: `the managed service is killed, and needs ${SLOW_START_MS / 1000} s to start on any host`,
  n: 3,
  hosts: "two-rings",
  samplesPerLab: 1,
  targets: [HANDED_OVER, GUESTS_KEEP_RUNNING, { value: "service_gap_ms", limit: 2 * SLOW_START_MS }],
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

const masterMoved: FaultDraft = {
  title: "the role moved by command",
  expectedCause: { asked: "struck", kind: /^operator: / },
  inject: (injection) =>
    injection.shell(`${injection.lab.record().quorate.join(" ")} master move ${injection.someSlave}`),
};

const nodeStopped: FaultDraft = {
  title: "Quorate stopped, and started again 5 s later",
  samplesPerLab: 4,
  expectedCause: { asked: "other", kind: /^(peer-left|handed-over|operator): / },
  inject: (injection) => injection.stopNodes([injection.node], 5000),
};

const RESTART_LIMIT_MS = 180_000;

/**
 * Restarts as `systemctl restart quorate` does: each new supervisor replaces the running processes, one host at a time.
 */
function restarted(title: string, selectHosts: (injection: Injection) => readonly number[]): FaultDraft {
  return {
    title,
    hosts: "two-rings",
    samplesPerLab: 2,
    targets: [NO_OUTAGE, GUESTS_KEEP_RUNNING, GUESTS_KEEP_MEMORY],
    expectedCause: null,
    inject: async (injection) => {
      const { bench, lab } = injection;
      const isService = ({ command }: HostProcess) => /\/services\/[a-z-]+\/dist\//.test(command);
      const runningOn = (id: number) => lab.processes(id).flatMap((one) => (isService(one) ? one.pid : []));
      const ids = selectHosts(injection);
      const old = ids.flatMap(runningOn);
      injection.began();
      await Promise.all(ids.map((id) => lab.signalNamed(id, "supervisor", "SIGUSR2")));
      const isRestarted = () => {
        const now = ids.flatMap(runningOn);
        return now.length === old.length && !now.some((pid) => old.includes(pid));
      };
      if (!(await waitUntil(isRestarted, RESTART_LIMIT_MS, 500)))
        throw bench.error("not all processes were replaced");
    },
  };
}

const restartedOne = restarted("Quorate restarted", ({ node }) => [node]);
const restartedAll = restarted("Quorate restarted on all hosts at once", ({ bench }) => bench.ids);

const looseCable: FaultDraft = {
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

export const OPERATOR_FAULTS: readonly Fault[] = [
  onMaster("service-killed", serviceKilled, "nothing"),
  onMaster("service-slow", serviceSlow),
  onMaster("role-moved", masterMoved),
  ...onBoth("node-stopped", nodeStopped),
  ...onBoth("loose-cable", looseCable),
  ...onBoth("restart", restartedOne, "nothing"),
  onAll("restart-all", restartedAll, "nothing"),
];
