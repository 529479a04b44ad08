/** Keeps the certificate that all hosts share, which the console serves, away from those who have left the cluster. */
import { join } from "node:path";
import { type CertificateStatus, type ClusterConfig, type NodeId, QuorateError } from "@quorate/contracts";
import {
  type ConfigStoreState,
  isReplacementDue,
  nextCertificateStep,
  sameRef,
  withHolders,
} from "@quorate/core-config";
import {
  type Bus,
  type HostPair,
  keyTableDigest,
  newSharedCertificate,
  openCertificate,
  readHostKeys,
  readSharedCertificate,
  readStateFile,
  sealCertificate,
  type ServiceContext,
  storeSharedCertificate,
  writeStateFileSync,
} from "@quorate/runtime";
import { z } from "zod";

const SERVICE = "config-distributor";
const ASK_LIMIT_MS = 1500;
const FIRST_RETRY_MS = 100;
const LAST_RETRY_MS = 10_000;
/** Finds what changes neither the view nor the configuration, such as a host that was upgraded. */
const RECHECK_MS = 300_000;

const HoldersSchema = z.object({ generation: z.int(), holders: z.array(z.string()) });

export class SharedCertificate {
  readonly #bus: Bus;
  readonly #context: ServiceContext;
  readonly #state: () => ConfigStoreState;
  #status: CertificateStatus | undefined;
  #config: ClusterConfig | undefined;
  #seen = "";
  #problem = "";
  #retryMs = FIRST_RETRY_MS;
  #timer: NodeJS.Timeout | undefined;
  #passes = Promise.resolve();
  #isClosed = false;

  constructor(bus: Bus, context: ServiceContext, state: () => ConfigStoreState) {
    this.#bus = bus;
    this.#context = context;
    this.#state = state;
    bus.serve(SERVICE, "certificate-get", ({ node }) => ({ sealed: this.#sealedFor(node) }));
    bus.serve(SERVICE, "certificate-store", ({ node, sealed }) => {
      this.#take(node, sealed);
      return {};
    });
    this.#refresh();
  }

  /** Undefined if the files cannot be read. */
  get status(): CertificateStatus | undefined {
    return this.#status;
  }

  /** Called after each step of the config store, so that no node list goes unnoticed. */
  follow(): void {
    const { config, quorum } = this.#state();
    if (config !== this.#config) this.#refresh();
    const now = this.#leads() ? `${this.#status?.table} ${quorum?.view.term} ${quorum?.view.number}` : "";
    if (now === this.#seen) return;
    this.#seen = now;
    this.#retryMs = FIRST_RETRY_MS;
    this.#schedule(FIRST_RETRY_MS);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    await this.#passes;
  }

  #leads(): boolean {
    const { quorum, stored } = this.#state();
    return quorum?.role === "master" && quorum.committed !== null && sameRef(quorum.committed, stored.ref);
  }

  #schedule(inMs: number): void {
    clearTimeout(this.#timer);
    if (this.#isClosed || !this.#leads()) return;
    this.#timer = setTimeout(() => {
      this.#passes = this.#passes.then(() => this.#passAndSchedule());
    }, inMs);
  }

  async #passAndSchedule(): Promise<void> {
    const seen = this.#seen;
    const isDone = await this.#pass().catch((error: unknown) => this.#note(error));
    if (seen !== this.#seen) return;
    this.#retryMs = Math.min(LAST_RETRY_MS, this.#retryMs * 1.5);
    this.#schedule(isDone === true ? RECHECK_MS : this.#retryMs);
  }

  /** Takes the master's next step. Returns true if none is left. */
  async #pass(): Promise<boolean> {
    const { nodeId: self, keysDir, decisions } = this.#context;
    const { config, quorum } = this.#state();
    const members = config.nodes.filter(
      ({ id }) => id !== self && quorum?.view.members.some(({ node }) => node === id),
    );
    const ask = async ({ id }: { id: NodeId }) => {
      const answer = await this.#bus.request(SERVICE, "status", id, {}, ASK_LIMIT_MS).catch(() => null);
      return [id, answer === null ? "silent" : (answer.certificate ?? "unsupported")] as const;
    };
    const others = new Map(await Promise.all(members.map(ask)));
    this.#refresh();
    const own = this.#status;
    if (own === undefined || !this.#leads() || config !== this.#config) return false;
    const step = nextCertificateStep(config.nodes, { self, own, others, nowS: Date.now() / 1000 });
    if (step.kind === "replace") {
      storeSharedCertificate(keysDir, newSharedCertificate(config, step.generation));
      this.#refresh();
      const message = `The cluster has a new certificate, because a host or a key has left the node list. Clients need the new ${join(keysDir, "ca.crt")}.`;
      decisions?.record({ reason: { code: "CERTIFICATE_REPLACED", message } });
      this.#retryMs = FIRST_RETRY_MS;
    } else if (step.kind === "fetch") {
      const { from } = step;
      const { sealed } = await this.#bus.request(
        SERVICE,
        "certificate-get",
        from,
        { node: self },
        ASK_LIMIT_MS,
      );
      this.#take(from, sealed);
    } else if (step.kind === "send") {
      const send = async (to: NodeId) => {
        const request = { node: self, sealed: this.#sealedFor(to) };
        await this.#bus.request(SERVICE, "certificate-store", to, request, ASK_LIMIT_MS);
      };
      await Promise.all(step.to.map(send));
    }
    return step.kind === "done";
  }

  /** Reads the certificate, and adds the node list to its holders. */
  #refresh(): void {
    const { config } = this.#state();
    const path = join(this.#context.stateDir, "config", "certificate.state");
    this.#config = config;
    try {
      const { generation } = readSharedCertificate(this.#context.keysDir);
      const stored = storedHolders(path);
      const known = stored?.generation === generation ? stored.holders : [];
      const holders = withHolders(known, config.nodes);
      const isDue = isReplacementDue(holders, config.nodes);
      this.#status = { generation, table: keyTableDigest(config.nodes), isDue };
      if (holders.length > known.length) writeStateFileSync(path, { generation, holders });
    } catch (error) {
      this.#note(error);
    }
  }

  #sealedFor(node: NodeId): string {
    return sealCertificate(readSharedCertificate(this.#context.keysDir), this.#pairWith(node));
  }

  #take(node: NodeId, sealed: string): void {
    const { keysDir, nodeId } = this.#context;
    const certificate = openCertificate(sealed, this.#pairWith(node));
    if (certificate === null) {
      const message = `Node ${nodeId} cannot open the certificate from node ${node}: their node lists differ.`;
      throw new QuorateError("CONFIG_STALE", message, "Nothing to do: it is sent again automatically.");
    }
    if (certificate.generation <= readSharedCertificate(keysDir).generation) return;
    storeSharedCertificate(keysDir, certificate);
    this.#refresh();
  }

  #pairWith(node: NodeId): HostPair {
    const { keysDir, nodeId } = this.#context;
    const { nodes } = this.#state().config;
    const listedKey = (wanted: NodeId) => nodes.find(({ id }) => id === wanted)?.keys?.[0];
    const own = readHostKeys(keysDir, nodeId).find(({ name }) => name === listedKey(nodeId));
    const other = listedKey(node);
    if (own !== undefined && other !== undefined) return { own, other, table: keyTableDigest(nodes) };
    const message = `Node ${own === undefined ? nodeId : node} has no key in the node list, so the certificate cannot be passed on.`;
    throw new QuorateError("KEY_INVALID", message, "For the remedy: quorate check");
  }

  #note(error: unknown): void {
    if (!(error instanceof QuorateError)) throw error;
    const { code, hint, message } = error;
    if (message !== this.#problem) this.#context.logger.warn({ code, hint }, message);
    this.#problem = message;
  }
}

/** A damaged file counts as empty: the other hosts remember the same holders. */
function storedHolders(path: string): z.infer<typeof HoldersSchema> | null {
  try {
    return readStateFile(path, HoldersSchema);
  } catch {
    return null;
  }
}
