import { setTimeout as delay } from "node:timers/promises";
import {
  isLoggedOut,
  LOGIN_LIFETIME_MS,
  type LoginId,
  logoutOf,
  type Logouts,
  mergeLogouts,
  type NodeId,
} from "@quorate/contracts";
import { coalesced } from "@quorate/contracts/jobs";
import { LogoutFiles } from "@quorate/runtime";
import type { ClusterPoller } from "./poller.ts";
import type { RunningConfig } from "./running-config.ts";

/** While logins are in use, or a host lacks a logout, the lists are exchanged this often. */
const EXCHANGE_EVERY_MS = 5000;
/** Each exchange may write to every host's disk, so no user can cause them more often. */
const EXCHANGE_PAUSE_MS = 250;
const ANSWER_LIMIT_MS = 1000;

interface Deps {
  stateDir: string;
  self: NodeId;
  config: RunningConfig;
  poller: ClusterPoller;
}

/** Knows which logins have ended, by exchanging the list of logouts with the other hosts (ADR 100). */
export class ClusterLogouts {
  readonly #deps: Deps;
  readonly #files: LogoutFiles;
  /** The hosts that have answered since this process started. */
  readonly #heard = new Set<NodeId>();
  readonly #exchange = coalesced(() => this.#exchangeNow());
  /** These hold even if the disk refuses them. */
  #inMemory: Logouts = {};
  #exchangedMs = Number.NEGATIVE_INFINITY;
  #refreshing: Promise<unknown> | null = null;
  #retry: NodeJS.Timeout | undefined;
  #retryUntilMs = 0;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#files = new LogoutFiles(deps.stateDir, "journal");
  }

  /** A login from before this process started counts as ended until every host has answered: any may know its logout. */
  hasEnded(login: LoginId): boolean {
    const startedMs = Date.now() - performance.now();
    const isOlder = login.untilMs - LOGIN_LIFETIME_MS < startedMs;
    if (isOlder && this.#peers()?.every((node) => this.#heard.has(node)) !== true) return true;
    return isLoggedOut(this.#all(), login);
  }

  /** Ends the login here at once, and returns the hosts that have not confirmed it yet. */
  end(login: LoginId): Promise<NodeId[]> {
    this.#inMemory = mergeLogouts([this.#inMemory, logoutOf(login)], Date.now());
    this.#retryUntilMs = Math.max(this.#retryUntilMs, login.untilMs);
    return this.#exchange();
  }

  /** Asks the other hosts, unless that was done a moment ago. */
  async refresh(): Promise<void> {
    if (performance.now() - this.#exchangedMs < EXCHANGE_EVERY_MS) return;
    this.#refreshing ??= this.#exchange().finally(() => {
      this.#refreshing = null;
    });
    await this.#refreshing;
  }

  close(): void {
    this.#retryUntilMs = 0;
    clearTimeout(this.#retry);
  }

  #all(): Logouts {
    return mergeLogouts([this.#files.read(), this.#inMemory], Date.now());
  }

  #peers(): NodeId[] | undefined {
    const { config, self } = this.#deps;
    return config.read()?.nodes.flatMap(({ id }) => (id === self ? [] : id));
  }

  async #exchangeNow(): Promise<NodeId[]> {
    await delay(Math.max(0, this.#exchangedMs + EXCHANGE_PAUSE_MS - performance.now()));
    const [logouts, peers] = [this.#all(), this.#peers() ?? []];
    const save = () => this.#files.add(this.#inMemory).catch(() => undefined);
    const [answers] = await Promise.all([Promise.all(peers.map((node) => this.#ask(node, logouts))), save()]);
    await save();
    this.#exchangedMs = performance.now();
    const silent = peers.filter((_node, index) => answers[index] !== true);
    clearTimeout(this.#retry);
    if (silent.length > 0 && Date.now() < this.#retryUntilMs)
      this.#retry = setTimeout(() => void this.#exchange(), EXCHANGE_EVERY_MS).unref();
    return silent;
  }

  async #ask(node: NodeId, logouts: Logouts): Promise<boolean> {
    try {
      const bus = await this.#deps.poller.bus();
      if (bus === null) return false;
      const answer = await bus.request("config-distributor", "logouts", node, { logouts }, ANSWER_LIMIT_MS);
      this.#inMemory = mergeLogouts([this.#inMemory, answer.logouts], Date.now());
      this.#heard.add(node);
      return true;
    } catch {
      return false;
    }
  }
}
