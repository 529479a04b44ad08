/** A helper in the measured host's network namespace, where its bus, health ports and inspectors listen. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { get } from "node:http";
import type { Profiler } from "node:inspector";
import { setTimeout as sleep } from "node:timers/promises";
import { HEALTH_PORTS, type ServiceName } from "../../packages/contracts/src/index.ts";
import { poll } from "../../packages/lab/src/processes.ts";
import { Bus, createLogger, readBusCredentials } from "../../packages/runtime/src/index.ts";
import { serve } from "./helper.ts";

const REQUEST_LIMIT_MS = 10_000;
const PING_PAUSE_MS = 10;

const [runDir = "", clusterName = "", node = ""] = process.argv.slice(2);
const nodeId = Number(node);
let bus: Bus | undefined;

function connectedBus(): Bus {
  const logger = createLogger({ service: "probe", node: nodeId, level: "error" });
  bus ??= new Bus({ credentials: readBusCredentials(runDir), clusterName, nodeId, name: "probe", logger });
  return bus;
}

/** Resolves with the time that a service's event loop takes to answer. */
function ping(service: ServiceName): Promise<number> {
  const fromMs = performance.now();
  return new Promise((resolve, reject) => {
    get({ host: "127.0.0.1", port: HEALTH_PORTS[service], path: "/livez", agent: false }, (response) => {
      response.resume();
      resolve(performance.now() - fromMs);
    }).on("error", reject);
  });
}

async function openInspector(): Promise<WebSocket> {
  const list = () =>
    fetch("http://127.0.0.1:9229/json/list").then(
      (response) => response.json() as Promise<{ webSocketDebuggerUrl: string }[]>,
      () => null,
    );
  const [target] = (await poll(list, REQUEST_LIMIT_MS, 100)) ?? [];
  if (target === undefined) throw new Error("the process has not opened its inspector");
  const socket = new WebSocket(target.webSocketDebuggerUrl);
  await once(socket, "open");
  return socket;
}

const functions = {
  async quorum() {
    const { quorum } = await connectedBus().request(
      "quorum-evaluator",
      "status",
      nodeId,
      {},
      REQUEST_LIMIT_MS,
    );
    return { role: quorum.role, members: quorum.view.members.length };
  },

  /** Counts the VMs that the host knows to run, and those whose definitions it has not checked yet. */
  async vms() {
    const answer = await connectedBus().request(
      "failover-actuator",
      "machines",
      nodeId,
      {},
      REQUEST_LIMIT_MS,
    );
    const instances = answer.reports.flatMap(({ copies }) => copies);
    return {
      running: instances.filter(({ state, confirmed }) => state === "running" && confirmed).length,
      unchecked: answer.offers?.unchecked.flatMap(({ vms }) => vms).length ?? 0,
      problems: [...answer.problems, ...answer.blocked.map(({ reason }) => reason)].map(
        (each) => each.message,
      ),
    };
  },

  async longestStallMs({ service, forMs }: { service: ServiceName; forMs: number }) {
    let longestMs = 0;
    for (const endMs = performance.now() + forMs; performance.now() < endMs; await sleep(PING_PAUSE_MS))
      longestMs = Math.max(longestMs, await ping(service));
    return longestMs;
  },

  /** Writes a CPU profile of the process that was sent SIGUSR1. */
  async profile({ file, forMs }: { file: string; forMs: number }) {
    const socket = await openInspector();
    const send = async (method: string) => {
      socket.send(JSON.stringify({ id: 1, method }));
      const [{ data }] = (await once(socket, "message")) as [{ data: string }];
      return (JSON.parse(data) as { result: Partial<Profiler.StopReturnType> }).result;
    };
    await send("Profiler.enable");
    await send("Profiler.start");
    await sleep(forMs);
    writeFileSync(file, JSON.stringify((await send("Profiler.stop")).profile));
    socket.close();
  },
};

export type Probe = typeof functions;
serve(functions);
