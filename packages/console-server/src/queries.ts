/** The handlers of the console's read-only queries. They return the same data as the commands' `--json`. */
import {
  type Action,
  type ActionPreview,
  askVersions,
  downNode,
  findNode,
  peerReports,
  hostVersions,
  storedDrills,
  linksOf,
  locateNode,
  type VmList,
  type VmPlan,
  type NodeDirs,
  planWithout,
  previewOf,
  readVersions,
  runningConfiguration,
  type Tolerance,
  toleranceOf,
  unlessVmsOff,
  type VersionLine,
  versionList,
  versionText,
  type WhyJson,
  whyJson,
  whyOf,
} from "@quorate/queries";
import { type NodeId, QuorateError } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import type { z } from "zod";
import type { QueryResponse } from "./api-document.ts";
import { type QueryName, QUERIES } from "./routes.ts";
import type { ClusterPoller } from "./poller.ts";

/** The limit on rows is low because this process also serves the other services' health ports. */
const WHY_ROWS_LIMIT = 3000;
const VERSIONS_LIMIT = 100;
const DRILLS_LIMIT = 20;

type Handler = (query: unknown) => Promise<unknown>;
type Handlers = {
  [Name in QueryName]: (query: z.output<(typeof QUERIES)[Name]>) => Promise<QueryResponse<Name>>;
};

export class QueryHandlers {
  readonly #paths: NodeDirs;
  readonly #poller: ClusterPoller;
  readonly #handlers: Handlers;

  constructor(paths: NodeDirs, poller: ClusterPoller) {
    this.#paths = paths;
    this.#poller = poller;
    this.#handlers = {
      status: async () => (await this.#poller.poll()).status,
      vms: () => this.#vms(),
      plan: (query) => this.#plan([query.if].flat()),
      tolerance: () => this.#tolerance(),
      versions: async () => hostVersions(await this.#bus(), this.#nodes()),
      links: async () => linksOf(await peerReports(await this.#bus(), this.#nodes())),
      drills: async () => storedDrills(locateNode(paths).stateDir).slice(-DRILLS_LIMIT),
      "config/log": () => this.#versions(),
      "config/version": ({ digest }) => this.#version(digest),
      why: ({ about }) => this.#why(about),
      actions: (action) => this.#preview(action),
    };
  }

  /**
   * Returns the handler of a query, or null if there is none. The handler throws QuorateError USAGE for invalid
   * parameters.
   */
  find(name: string): Handler | null {
    if (!Object.hasOwn(QUERIES, name)) return null;
    const queryName = name as QueryName;
    const handler = this.#handlers[queryName] as Handler;
    return async (query) => handler(parsed(QUERIES[queryName], query));
  }

  /** Predicts what an action would do, from the current state. */
  async #preview(action: Action): Promise<ActionPreview> {
    const { status, machines } = await this.#poller.poll();
    const isPlanned = action.action === "node.drain" && machines !== null;
    const plan = isPlanned ? await this.#plan([`node ${action.node} down`]).catch(() => null) : null;
    return previewOf(action, { status, machines, plan });
  }

  async #vms(): Promise<VmList> {
    const { machines } = await this.#poller.poll();
    if (machines !== null) return machines;
    const hint = "See: quorate status";
    throw new QuorateError(
      "MACHINES_OFF",
      "Quorate manages no VMs, or the failover-actuator does not answer.",
      hint,
    );
  }

  async #why(about: string | undefined): Promise<WhyJson> {
    const where = locateNode(this.#paths);
    return whyJson(where.nodeId, await whyOf(where, about, WHY_ROWS_LIMIT));
  }

  async #plan(conditions: readonly string[]): Promise<VmPlan> {
    const { nodeId, stateDir } = locateNode(this.#paths);
    const config = runningConfiguration(stateDir);
    const down = new Set<NodeId>();
    for (const text of conditions) {
      const name = downNode(text);
      down.add(config === null ? Number(name) : findNode(config, name).id);
    }
    const bus = await this.#bus();
    return unlessVmsOff(bus, nodeId, () => planWithout(bus, nodeId, [...down]));
  }

  async #tolerance(): Promise<Tolerance> {
    const bus = await this.#bus();
    const { status } = await this.#poller.poll();
    return unlessVmsOff(bus, status.node.id, () => toleranceOf(bus, status));
  }

  #nodes(): NodeId[] {
    const { nodeId, stateDir } = locateNode(this.#paths);
    return runningConfiguration(stateDir)?.nodes.map(({ id }) => id) ?? [nodeId];
  }

  async #versions(): Promise<VersionLine[]> {
    const { nodeId, stateDir } = locateNode(this.#paths);
    const bus = await this.#poller.bus();
    const entries = bus === null ? null : await askVersions(bus, nodeId, VERSIONS_LIMIT).catch(() => null);
    return versionList(entries ?? readVersions(stateDir, VERSIONS_LIMIT));
  }

  async #version(digest: string): Promise<QueryResponse<"config/version">> {
    const text = versionText(locateNode(this.#paths).stateDir, digest);
    if (text !== null) return { digest, text };
    const hint = "See: quorate config log";
    throw new QuorateError("NOTHING_KNOWN", `This node has no version ${digest} any more.`, hint);
  }

  async #bus(): Promise<Bus> {
    const bus = await this.#poller.bus();
    if (bus !== null) return bus;
    const hint = "See: quorate status";
    throw new QuorateError("BUS_UNREACHABLE", "The node's local NATS server does not answer.", hint);
  }
}

/** Parses `given`, and throws QuorateError USAGE if it does not match the schema. */
export function parsed<Schema extends z.ZodType>(schema: Schema, given: unknown): z.output<Schema> {
  const result = schema.safeParse(given);
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  const where = issue === undefined || issue.path.length === 0 ? "" : `${issue.path.join(".")}: `;
  const message = `The request is invalid: ${where}${issue?.message}.`;
  throw new QuorateError("USAGE", message, "See console.md in the manual.");
}
