import type {
  ManagedService,
  Readiness,
  ReadinessProbe,
  ReadinessTarget,
  ServiceState,
} from "./managed-service.ts";

/** The process of a fake service. Like a real one, it outlives the driver. */
export class FakeServiceProcess {
  state: ServiceState = { kind: "stopped" };
  /** How often it was started. */
  starts = 0;
  /** If set, every start fails at once with this message. */
  failing: string | undefined;
  readonly #listeners = new Set<() => void>();

  /** Simulates an unexpected exit. */
  crash(): void {
    if (this.state.kind !== "running") return;
    this.state = { kind: "failed", message: "it ended (command)" };
    for (const listener of [...this.#listeners]) listener();
  }

  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

export function createFakeService(process: FakeServiceProcess): ManagedService {
  const stops = new Set<() => void>();
  return {
    async start() {
      if (process.state.kind === "running") return;
      process.starts += 1;
      process.state =
        process.failing === undefined
          ? { kind: "running", pid: 1_000 + process.starts }
          : { kind: "failed", message: process.failing };
    },
    async stop() {
      process.state = { kind: "stopped" };
    },
    async inspect() {
      return process.state;
    },
    listen(listener) {
      const stop = process.listen(listener);
      stops.add(stop);
      return stop;
    },
    async close() {
      for (const stop of stops) stop();
    },
  };
}

/** A target is ready if `answers` returns true for it. */
export function createFakeReadinessProbe(answers: (target: ReadinessTarget) => boolean): ReadinessProbe {
  return {
    async check(targets): Promise<Readiness> {
      const silent = targets.find((target) => !answers(target));
      if (silent === undefined) return { ready: true };
      return { ready: false, target: silent, message: "nothing listens" };
    },
  };
}
