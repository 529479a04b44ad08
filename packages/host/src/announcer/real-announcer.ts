import type { ClusterIp } from "@quorate/contracts";
import { checkVips } from "../gate/nft-ruleset.ts";
import type { HostContext } from "../tools/host-context.ts";
import { normaliseAddress } from "@quorate/contracts/addresses";
import { PerlHelper } from "../tools/perl-helper.ts";
import { toolFailed } from "../tools/run-tool.ts";
import type { Announcer, ForeignClaim, ProbeResult } from "./announcer.ts";
import { LINK_HELPER_SOURCE } from "../scripts.embedded.ts";

const RETRY_MS = 1_000;
const ANSWER_TIMEOUT_MS = 1_000;
const MAX_COMMANDS_IN_FLIGHT = 256;

/**
 * Sends ARP and NDP on the real link through one long-lived helper process (about 6 MB, asleep until a claim arrives).
 */
export function createRealAnnouncer(context: HostContext): Announcer {
  return new RealAnnouncer(context);
}

class RealAnnouncer implements Announcer {
  readonly #helper: PerlHelper;
  readonly #listeners = new Set<(claim: ForeignClaim) => void>();
  /** The probes in flight. They receive claims whether or not their address is watched. */
  readonly #probes = new Set<{ readonly ip: ClusterIp; onClaim(claim: ForeignClaim): void }>();
  #watched: readonly ClusterIp[] = [];
  #retryTimer: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(context: HostContext) {
    this.#helper = new PerlHelper(context, {
      source: LINK_HELPER_SOURCE,
      onLine: ([event, device = "", address = "", mac = ""]) => {
        if (event === "claim") this.#handleClaim(device, { address: this.#configuredNotation(address), mac });
        else if (event === "lost") this.#scheduleRewatch();
        else return false;
        return true;
      },
      onExit: () => this.#scheduleRewatch(),
    });
  }

  async announce(ip: ClusterIp): Promise<void> {
    checkVips([ip]);
    await this.#command("announce", [ip.device, ip.address]);
  }

  async probe(ip: ClusterIp, waitUs: number): Promise<ProbeResult> {
    checkVips([ip]);
    const { promise: answer, resolve: resolveClaim } = Promise.withResolvers<ForeignClaim>();
    const probe = { ip, onClaim: resolveClaim };
    this.#probes.add(probe);
    try {
      // The helper runs commands in order, so `ask` can be sent without waiting for the reply to `watch`.
      const watched = this.#isWatched(ip) ? undefined : this.#sendWatch();
      const waitMs = Math.ceil(waitUs / 1_000);
      const asked = this.#command("ask", [ip.device, ip.address, String(waitMs)], waitMs);
      const silence = Promise.all([watched, asked]).then(() => undefined);
      const claim = await Promise.race([answer, silence]);
      return claim === undefined
        ? { foreign: false }
        : { foreign: true, address: ip.address, mac: claim.mac };
    } finally {
      this.#probes.delete(probe);
      if (!this.#isWatched(ip) && this.#helper.running)
        this.#sendWatch().catch(() => this.#scheduleRewatch());
    }
  }

  async watch(ips: readonly ClusterIp[]): Promise<void> {
    checkVips(ips);
    this.#watched = [...ips];
    await this.#sendWatch();
  }

  listen(listener: (claim: ForeignClaim) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  close(): Promise<void> {
    this.#closed = true;
    this.#watched = [];
    clearTimeout(this.#retryTimer);
    return this.#helper.close();
  }

  /**
   * `waitMs` extends the timeout. A frame dropped by a closed gate is not an error. Throws as documented on
   * `Announcer`.
   */
  async #command(verb: "announce" | "ask" | "watch", args: readonly string[], waitMs = 0): Promise<void> {
    if (this.#helper.inFlight >= MAX_COMMANDS_IN_FLIGHT) {
      throw toolFailed("perl", "too many announcements are under way");
    }
    await this.#helper.command(verb, args, ANSWER_TIMEOUT_MS + waitMs);
  }

  #isWatched(ip: ClusterIp): boolean {
    return this.#watched.some((watched) => pairOf(watched) === pairOf(ip));
  }

  async #sendWatch(): Promise<void> {
    const pairs = new Set([...this.#watched, ...[...this.#probes].map((probe) => probe.ip)].map(pairOf));
    await this.#command("watch", [...pairs].sort());
  }

  /** Retries the watch until it succeeds, after a device went missing or the helper exited. */
  #scheduleRewatch(): void {
    if (this.#closed || this.#watched.length === 0 || this.#retryTimer !== undefined) return;
    this.#retryTimer = setTimeout(() => {
      this.#retryTimer = undefined;
      if (!this.#closed) this.#sendWatch().catch(() => this.#scheduleRewatch());
    }, RETRY_MS);
  }

  #handleClaim(device: string, claim: ForeignClaim): void {
    for (const probe of [...this.#probes]) {
      if (probe.ip.device === device && sameAddress(probe.ip.address, claim.address)) probe.onClaim(claim);
    }
    if (!this.#watched.some((ip) => ip.device === device && sameAddress(ip.address, claim.address))) return;
    for (const listener of [...this.#listeners]) listener(claim);
  }

  #configuredNotation(address: string): string {
    return this.#watched.find((ip) => sameAddress(ip.address, address))?.address ?? address;
  }
}

function pairOf(ip: ClusterIp): string {
  return `${ip.device},${normaliseAddress(ip.address)}`;
}

function sameAddress(first: string, second: string): boolean {
  return normaliseAddress(first) === normaliseAddress(second);
}
