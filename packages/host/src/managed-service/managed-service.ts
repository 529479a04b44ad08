export type ServiceState =
  | { readonly kind: "stopped" }
  /** `pid` is null if the service manager does not report it. */
  | { readonly kind: "running"; readonly pid: number | null }
  /** The service ended without being asked to. */
  | { readonly kind: "failed"; readonly message: string };

export interface ReadinessTarget {
  readonly address: string;
  readonly port: number;
}

export type Readiness =
  | { readonly ready: true }
  /** The first target that does not answer, and why. */
  | { readonly ready: false; readonly target: ReadinessTarget; readonly message: string };

/** The service that runs on the master. It outlives this process, and the next incarnation adopts it. */
export interface ManagedService {
  /** Starts the service unless it is running. Does not wait for readiness. Throws SERVICE_FAILED, TOOL_MISSING. */
  start(): Promise<void>;
  /**
   * Asks the service to stop, and kills it after `graceUs`. Resolves when none of its processes runs. Throws
   * SERVICE_FAILED.
   */
  stop(graceUs: number): Promise<void>;
  inspect(): Promise<ServiceState>;
  /** Calls the listener when the service may have ended (adopted ones too), until the returned function is called. */
  listen(listener: () => void): () => void;
  /** Stops watching; leaves the service running. */
  close(): Promise<void>;
}

/** Checks whether the service answers on every target. */
export interface ReadinessProbe {
  /**
   * Tries each target once, in parallel, for at most `timeoutUs`: a TCP connection, then an HTTP GET. An HTTP status
   * must be below 500. Any non-HTTP reply, including a closed connection, also counts as ready. Silence does not,
   * because the kernel still accepts connections for a frozen service.
   */
  check(targets: readonly ReadinessTarget[], timeoutUs: number): Promise<Readiness>;
}
