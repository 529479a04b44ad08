/**
 * Requests between services and from the CLI. They are sent as JSON on `requestSubject(cluster, node, service, verb)`.
 * Every answer is `{ ok: true, … }` or `{ ok: false, error }`.
 */
import { SUPERVISOR_REQUESTS } from "./supervisor.ts";
import { MEMBERSHIP_REQUESTS } from "./membership.ts";
import { EVALUATOR_REQUESTS } from "./quorum-evaluator.ts";
import { ACTUATOR_REQUESTS } from "./failover-actuator.ts";
import { DISTRIBUTOR_REQUESTS } from "./config-distributor.ts";
import { VM_SCREEN_REQUESTS } from "./vm-screens.ts";

export { type CertificateStatus, ConfigHistoryEntrySchema } from "./config-distributor.ts";
export { FailureSchema } from "./verb.ts";
export { SCREEN_CHUNK_BYTES, SCREEN_READ_WAIT_MS } from "./vm-screens.ts";
export type { DefinitionChange } from "./vm-commands.ts";

/** The verbs of each service. */
export const REQUESTS = {
  membership: MEMBERSHIP_REQUESTS,
  "quorum-evaluator": EVALUATOR_REQUESTS,
  "failover-actuator": { ...ACTUATOR_REQUESTS, ...VM_SCREEN_REQUESTS },
  "config-distributor": DISTRIBUTOR_REQUESTS,
  /** The journal is not on the bus, because it must work while the bus is down. */
  journal: {},
  supervisor: SUPERVISOR_REQUESTS,
} as const;
