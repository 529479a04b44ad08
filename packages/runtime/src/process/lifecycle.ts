import { flushCompileCache } from "node:module";
import { setTimeout as delay } from "node:timers/promises";
import { QuorateError, type ServiceName } from "@quorate/contracts";
import { loadFastify } from "../telemetry/http-server.ts";
import { ReportQueue } from "../telemetry/report-queue.ts";
import { saveCrashRecording } from "../recording/crash-recording.ts";
import { LOCAL_SCHEMAS } from "../bus/local-topics.ts";
import { readNodeFile } from "./node-file.ts";
import { loadServiceContext, type ServiceContext } from "./service-context.ts";
import { waitForTakeover } from "./successor.ts";

/** Lets a service register its shutdown hooks, which run in reverse order of registration. */
export interface Lifecycle {
  /**
   * Registers a hook for a clean stop. All hooks share one time limit, and whatever is unfinished by then is abandoned.
   */
  onStop(name: string, stop: () => Promise<void> | void): void;
  /** `moment` resolves at the best time for a successor to take over. The process waits for it only briefly. */
  onSuccession(moment: () => Promise<void>): void;
  /** True once SIGTERM or SIGINT has arrived. */
  readonly stopping: boolean;
}

/** The default time limit of a clean stop. The services are crash-only, so nothing may depend on a clean stop. */
export const STOP_LIMIT_MS = 3000;

/**
 * How long a process waits for the best time to yield to its successor. It is a part of the time that the supervisor
 * allows.
 */
const SUCCESSION_WAIT_LIMIT_MS = 300;

/** By this time a service has run all of its start-up code, including the warm-up. */
const SETTLED_AFTER_MS = 5000;

/** In this environment variable the supervisor passes the V8 flags that would slow a start down if they were set earlier. */
export const LATE_FLAGS_VARIABLE = "QUORATE_LATE_V8_FLAGS";

export interface ServiceOptions<Ready> {
  stopLimitMs?: number;
  /**
   * Performs the service's first reads in advance. A successor calls it while its predecessor still runs, so that
   * repeating them takes a fraction of the time. Its result is passed to `main` when the successor takes over.
   */
  warmUp?(context: ServiceContext): Promise<Ready>;
}

/**
 * Runs a service with the context from its command line.
 * - SIGTERM or SIGINT stops it cleanly, with exit code 0.
 * - SIGUSR2 ends it in favour of a successor, which continues from the stored state.
 * - An uncaught error is logged with its remedy, and ends the process with the QuorateError's exit code, or else 1.
 */
export async function runService<Ready = never>(
  service: ServiceName,
  main: (context: ServiceContext, lifecycle: Lifecycle, ready?: Ready) => Promise<void>,
  options: ServiceOptions<Ready> = {},
): Promise<void> {
  let context: ServiceContext | undefined;
  const fail = (error: unknown): never => {
    flushReports();
    const known = error instanceof QuorateError ? error : undefined;
    const message = error instanceof Error ? error.message : String(error);
    const recording = context === undefined || known !== undefined ? null : saveRecording(context);
    if (context !== undefined) {
      context.logger.fatal(
        known === undefined
          ? { stack: error instanceof Error ? error.stack : undefined, recording }
          : { code: known.code, hint: known.hint },
        message,
      );
    } else {
      process.stderr.write(
        `${service}: ${message}${known === undefined ? "" : `\n  what to do: ${known.hint}`}\n`,
      );
    }
    const facts = recording === null ? {} : { facts: { recording } };
    context?.decisions?.record({ reason: { code: known?.code ?? "CRASHED", message, ...facts } });
    context?.decisions?.close();
    process.exit(known?.exitCode ?? 1);
  };
  process.on("uncaughtException", fail);
  process.on("unhandledRejection", fail);

  const stops: Array<{ name: string; stop: () => Promise<void> | void }> = [];
  let stopping = false;
  const stopAll = async (signal: string) => {
    if (stopping) return;
    stopping = true;
    context?.logger.info({ signal }, "stopping");
    const limit = setTimeout(() => {
      context?.logger.warn("the clean stop took too long and was cut short");
      process.exit(0);
    }, options.stopLimitMs ?? STOP_LIMIT_MS);
    for (const { name, stop } of stops.reverse()) {
      try {
        await stop();
      } catch (error) {
        context?.logger.warn({ part: name, error: String(error) }, "a part did not stop cleanly");
      }
    }
    clearTimeout(limit);
    context?.decisions?.close();
    process.exit(0);
  };
  process.on("SIGTERM", () => void stopAll("SIGTERM"));
  process.on("SIGINT", () => void stopAll("SIGINT"));
  let moment = (): Promise<void> => Promise.resolve();
  // This is like a crash, except that pending reports are flushed. The service releases nothing and takes nothing down.
  process.on("SIGUSR2", () => {
    void Promise.race([moment(), delay(SUCCESSION_WAIT_LIMIT_MS)]).finally(() => {
      flushReports();
      context?.decisions?.close();
      // Sockets flush their writes at the end of the event loop iteration.
      setImmediate(() => process.exit(0));
    });
  });

  try {
    const ready = await waitForTakeover(() => warmUpStart(service, options));
    context = loadServiceContext(service);
    context.logger.info({ pid: process.pid, bootId: context.bootId }, "started");
    const lifecycle: Lifecycle = {
      onStop: (name, stop) => void stops.push({ name, stop }),
      onSuccession(wait) {
        moment = wait;
      },
      get stopping() {
        return stopping;
      },
    };
    await main(context, lifecycle, ready);
  } catch (error) {
    fail(error);
  }
  setTimeout(finishStart, SETTLED_AFTER_MS).unref();
}

function finishStart(): void {
  // Node writes the compile cache only on a clean exit, but it is a killed process that must restart fastest.
  flushCompileCache();
  const flags = process.env[LATE_FLAGS_VARIABLE] ?? "";
  if (flags !== "") process.getBuiltinModule("node:v8").setFlagsFromString(flags);
}

/**
 * Runs the part of a start that has no side effects. A successor is idle anyway, so reading things twice costs nothing.
 */
async function warmUpStart<Ready>(
  service: ServiceName,
  { warmUp }: ServiceOptions<Ready>,
): Promise<Ready | undefined> {
  const context = loadServiceContext(service);
  // zod compiles a schema on its first use.
  for (const schema of Object.values(LOCAL_SCHEMAS)) schema.safeParse({});
  await loadFastify();
  return warmUp?.(context);
}

function flushReports(): void {
  try {
    ReportQueue.flushAll();
  } catch {
    // A failure here must not hide the error that is ending the process.
  }
}

/**
 * Saves the crash recording and returns its path, or why it could not be saved. Returns null if nothing was recorded.
 */
function saveRecording(context: ServiceContext): string | null {
  const { service, stateDir, runDir } = context;
  let cluster = "unknown";
  try {
    cluster = readNodeFile(runDir).clusterName;
  } catch {
    // The recording is worth saving even without the cluster's name.
  }
  const { path, problem } = saveCrashRecording({ service, cluster, stateDir });
  return path ?? (problem === null ? null : `not kept: ${problem}`);
}
