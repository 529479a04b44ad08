/** What the console can be asked: the same answers as the commands' `--json`. */
import {
  type Action,
  type ActionPreview,
  askVersions,
  downNode,
  findNode,
  hearings,
  hostVersions,
  keptDrills,
  linksOf,
  locateNode,
  type VmList,
  type VmPlan,
  type Places,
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
} from "@quorate/answers";
import { type NodeId, QuorateError } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import type { z } from "zod";
import type { Said } from "./api-document.ts";
import { type Question, QUESTIONS } from "./routes.ts";
import type { Watch } from "./watch.ts";

/** Other services' health is answered by the same process. */
const WHY_ROWS_LIMIT = 3000;
const VERSIONS_LIMIT = 100;
const DRILLS_LIMIT = 20;

type Answer = (query: unknown) => Promise<unknown>;
type Answers = {
  [Name in Question]: (query: z.output<(typeof QUESTIONS)[Name]>) => Promise<Said<Name>>;
};

export class Questions {
  readonly #places: Places;
  readonly #watch: Watch;
  readonly #answers: Answers;

  constructor(places: Places, watch: Watch) {
    this.#places = places;
    this.#watch = watch;
    this.#answers = {
      status: async () => (await this.#watch.look()).status,
      vms: () => this.#machines(),
      plan: (query) => this.#plan([query.if].flat()),
      tolerance: () => this.#tolerance(),
      versions: async () => hostVersions(await this.#bus(), this.#nodes()),
      links: async () => linksOf(await hearings(await this.#bus(), this.#nodes())),
      drills: async () => keptDrills(locateNode(places).stateDir).slice(-DRILLS_LIMIT),
      "config/log": () => this.#versions(),
      "config/version": ({ digest }) => this.#version(digest),
      why: ({ about }) => this.#why(about),
      actions: (action) => this.#preview(action),
    };
  }

  /** Null: there is no such question. The answer throws QuorateError USAGE for one of another form. */
  find(name: string): Answer | null {
    if (!Object.hasOwn(QUESTIONS, name)) return null;
    const question = name as Question;
    const answer = this.#answers[question] as Answer;
    return async (query) => answer(parsed(QUESTIONS[question], query));
  }

  /** What an action would do, as far as it can be told now. */
  async #preview(action: Action): Promise<ActionPreview> {
    const { status, machines } = await this.#watch.look();
    const isPlanned = action.action === "node.drain" && machines !== null;
    const plan = isPlanned ? await this.#plan([`node ${action.node} down`]).catch(() => null) : null;
    return previewOf(action, { status, machines, plan });
  }

  async #machines(): Promise<VmList> {
    const { machines } = await this.#watch.look();
    if (machines !== null) return machines;
    const hint = "See: quorate status";
    throw new QuorateError(
      "MACHINES_OFF",
      "Quorate manages no VMs, or the failover-actuator does not answer.",
      hint,
    );
  }

  async #why(about: string | undefined): Promise<WhyJson> {
    const where = locateNode(this.#places);
    return whyJson(where.nodeId, await whyOf(where, about, WHY_ROWS_LIMIT));
  }

  async #plan(suppositions: readonly string[]): Promise<VmPlan> {
    const { nodeId, stateDir } = locateNode(this.#places);
    const config = runningConfiguration(stateDir);
    const down = new Set<NodeId>();
    for (const text of suppositions) {
      const name = downNode(text);
      down.add(config === null ? Number(name) : findNode(config, name).id);
    }
    const bus = await this.#bus();
    return unlessVmsOff(bus, nodeId, () => planWithout(bus, nodeId, [...down]));
  }

  async #tolerance(): Promise<Tolerance> {
    const bus = await this.#bus();
    const { status } = await this.#watch.look();
    return unlessVmsOff(bus, status.node.id, () => toleranceOf(bus, status));
  }

  #nodes(): NodeId[] {
    const { nodeId, stateDir } = locateNode(this.#places);
    return runningConfiguration(stateDir)?.nodes.map(({ id }) => id) ?? [nodeId];
  }

  async #versions(): Promise<VersionLine[]> {
    const { nodeId, stateDir } = locateNode(this.#places);
    const bus = await this.#watch.bus();
    const asked = bus === null ? null : await askVersions(bus, nodeId, VERSIONS_LIMIT).catch(() => null);
    return versionList(asked ?? readVersions(stateDir, VERSIONS_LIMIT));
  }

  async #version(digest: string): Promise<Said<"config/version">> {
    const text = versionText(locateNode(this.#places).stateDir, digest);
    if (text !== null) return { digest, text };
    const hint = "See: quorate config log";
    throw new QuorateError("NOTHING_KNOWN", `This node has no version ${digest} any more.`, hint);
  }

  async #bus(): Promise<Bus> {
    const bus = await this.#watch.bus();
    if (bus !== null) return bus;
    const hint = "See: quorate status";
    throw new QuorateError("BUS_UNREACHABLE", "The node's local NATS server does not answer.", hint);
  }
}

/** Throws QuorateError USAGE for what has another form. */
export function parsed<Schema extends z.ZodType>(schema: Schema, given: unknown): z.output<Schema> {
  const result = schema.safeParse(given);
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  const where = issue === undefined || issue.path.length === 0 ? "" : `${issue.path.join(".")}: `;
  const message = `The request is invalid: ${where}${issue?.message}.`;
  throw new QuorateError("USAGE", message, "See console.md in the manual.");
}
