import { QuorateError, RETRY_HINTS } from "@quorate/contracts";
import { coalesced } from "@quorate/contracts/jobs";
import type { HostContext } from "../tools/host-context.ts";
import { Claims } from "./claims.ts";
import { domainXml } from "./domain-xml.ts";
import { queryActive } from "./state-query.ts";
import { VirshSession } from "./virsh-session.ts";
import { type DomainCommand, virsh, type VirshOptions, virshOfDomain } from "./virsh.ts";
import { allowWorkersFor } from "./worker-pool.ts";

/** A single hung QEMU can block libvirt's reply to the job query. */
export const JOBS_TIMEOUT_MS = 3_000;

/** The driver's ways to reach libvirt: read-only, in full, and for one claimed domain. */
export class LibvirtClient {
  readonly context: HostContext;
  readonly #defaults: VirshOptions;
  readonly reading: VirshOptions;
  readonly session: VirshSession;
  /** For announcements and XML with passwords. It connects only once it is used. */
  readonly fullSession: VirshSession;
  readonly claims: Claims = new Claims({
    active: () => queryActive(this.session),
    liveXml: async (uuid) => (await domainXml(this.session, [uuid]))[0],
  });
  /** Precedes each pause, because a restart of libvirt resets its limit. */
  readonly allowWorkers = coalesced(() => allowWorkersFor(this.context, this.claims.size));

  constructor(context: HostContext, defaults: VirshOptions) {
    this.context = context;
    this.#defaults = defaults;
    this.reading = { ...defaults, readOnly: {} };
    this.session = new VirshSession(context, this.reading);
    this.fullSession = new VirshSession(context, defaults);
  }

  options(timeoutMs = this.#defaults.timeoutMs): VirshOptions {
    return { ...this.#defaults, timeoutMs };
  }

  virsh(command: readonly string[], timeoutMs = this.#defaults.timeoutMs): Promise<string> {
    return virsh(this.context, this.options(timeoutMs), command);
  }

  read(command: readonly string[], timeoutMs = this.#defaults.timeoutMs): Promise<string> {
    return virsh(this.context, { ...this.reading, timeoutMs }, command);
  }

  /** Runs a command on a claimed domain. Returns null if that has no process. */
  async runOnActive(name: string, command: DomainCommand, timeoutMs?: number): Promise<string | null> {
    const uuid = await this.claims.uuidOf(name);
    return uuid === null ? null : await virshOfDomain(this.context, this.options(timeoutMs), uuid, command);
  }

  async runOnExisting(name: string, command: DomainCommand, timeoutMs?: number): Promise<void> {
    if ((await this.runOnActive(name, command, timeoutMs)) === null) throw noDomain(name);
  }

  async close(): Promise<void> {
    await Promise.all([this.session.close(), this.fullSession.close()]);
  }
}

export function noDomain(name: string): QuorateError {
  return new QuorateError(
    "MACHINE_UNKNOWN",
    `Libvirt has no running domain ${name}.`,
    RETRY_HINTS.stateCheck,
  );
}
