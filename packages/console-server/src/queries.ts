import {
  askVersions,
  downNode,
  fetchStorageList,
  fetchUnmanagedVms,
  fetchVmDetails,
  fetchVmHistory,
  findNode,
  groupLines,
  isGroupMet,
  type ListedGroup,
  peerReports,
  type HostVersion,
  hostVersions,
  type Links,
  linksOf,
  locateNode,
  type VmDetails,
  type VmHistory,
  type VmList,
  type VmPlan,
  type NodeDirs,
  planWithout,
  readVersions,
  runningConfiguration,
  type Status,
  type StorageList,
  type Tolerance,
  toleranceOf,
  unlessVmsOff,
  type UnmanagedVms,
  type VersionLine,
  versionList,
  versionText,
  type WhyJson,
  whyJson,
  whyOf,
} from "@quorate/queries";
import { type Action, isVmAction } from "./actions/actions.ts";
import {
  type NodeId,
  QuorateError,
  type ActionPreview,
  type PlanSentences,
  type VmCommand,
} from "@quorate/contracts";
import { type Bus, type Drill, storedDrills } from "@quorate/runtime";
import { previewOf } from "./actions/previews.ts";
import { vmPreview } from "./actions/vm-previews.ts";
import type { ClusterPoller } from "./poller.ts";
import { openScreen, type RemoteScreen } from "./screen/remote-screen.ts";
import { sharedAnswer } from "./shared-answer.ts";

/** The limit on rows is low because reading them blocks the journal's process. */
const WHY_ROWS_LIMIT = 3000;
const VERSIONS_LIMIT = 100;
const DRILLS_LIMIT = 20;
/** A dry run reads the records and the VMs from the master, each with a shorter limit. */
const DRY_RUN_LIMIT_MS = 10_000;
/** Every host reads all its domains for this list, so more open pages must not mean more requests. */
const UNMANAGED_KEEP_MS = 10_000;
/** One answer takes many plans of the master. */
const TOLERANCE_KEEP_MS = 1000;

/** The console's read-only queries. They return the same data as the commands' `--json`. */
export class Queries {
  readonly #paths: NodeDirs;
  readonly #poller: ClusterPoller;

  constructor(paths: NodeDirs, poller: ClusterPoller) {
    this.#paths = paths;
    this.#poller = poller;
  }

  async status(): Promise<Status> {
    return (await this.#poller.poll()).status;
  }

  async hostVersions(): Promise<HostVersion[]> {
    return hostVersions(await this.#bus(), this.#nodes());
  }

  async links(): Promise<Links> {
    return linksOf(await peerReports(await this.#bus(), this.#nodes()));
  }

  drills(): Drill[] {
    return storedDrills(locateNode(this.#paths).stateDir).slice(-DRILLS_LIMIT);
  }

  /** Predicts what an action would do, from the current state. */
  async preview(action: Action): Promise<ActionPreview> {
    const { status, machines } = await this.#poller.poll();
    if (isVmAction(action)) {
      const names = machines?.machines.map(({ vm }) => vm) ?? [];
      return vmPreview(action, names, (command) => this.#dryRun(command));
    }
    const isPlanned = action.action === "node.drain" && machines !== null;
    const plan = isPlanned ? await this.plan([`node ${action.node} down`]).catch(() => null) : null;
    return previewOf(action, { status, machines, plan });
  }

  async vms(): Promise<VmList> {
    const { machines } = await this.#poller.poll();
    if (machines !== null) return machines;
    const hint = "See: quorate status";
    throw new QuorateError(
      "MACHINES_OFF",
      "Quorate manages no VMs, or the failover-actuator does not answer.",
      hint,
    );
  }

  async vm(name: string): Promise<VmDetails> {
    const { nodeId } = locateNode(this.#paths);
    const bus = await this.#bus();
    return unlessVmsOff(bus, nodeId, () => fetchVmDetails(bus, nodeId, name));
  }

  async groups(): Promise<ListedGroup[]> {
    const lines = new Map((await this.vms()).machines.map((line) => [line.vm, line]));
    const config = runningConfiguration(locateNode(this.#paths).stateDir);
    return groupLines(config?.machines).map((group) => {
      const members = group.members.flatMap((vm) => lines.get(vm) ?? []);
      return { ...group, isMet: isGroupMet(group, members) };
    });
  }

  readonly unmanagedVms = sharedAnswer(async (): Promise<UnmanagedVms> => {
    const [{ nodes, node: own }, { hosts }] = await Promise.all([this.status(), this.vms()]);
    // A dead host would hold up the list until its request times out.
    const isUp = (node: NodeId) =>
      node === own.id || nodes.some(({ id, isMember }) => id === node && isMember);
    return fetchUnmanagedVms(await this.#bus(), hosts.map(({ node }) => node).filter(isUp));
  }, UNMANAGED_KEEP_MS);

  async screen(vm: string): Promise<RemoteScreen> {
    const bus = await this.#bus();
    // The poller closes a connection that nobody has asked it for in a while.
    return unlessVmsOff(bus, bus.nodeId, () => openScreen(() => this.#bus(), vm));
  }

  vmHistory(name: string): Promise<VmHistory> {
    return fetchVmHistory(locateNode(this.#paths), name, WHY_ROWS_LIMIT);
  }

  async storages(): Promise<StorageList> {
    const { nodeId } = locateNode(this.#paths);
    const bus = await this.#bus();
    return unlessVmsOff(bus, nodeId, () => fetchStorageList(bus, nodeId, this.#nodes()));
  }

  async why(about: string | undefined): Promise<WhyJson> {
    const where = locateNode(this.#paths);
    return whyJson(where.nodeId, await whyOf(where, about, WHY_ROWS_LIMIT));
  }

  async plan(conditions: readonly string[]): Promise<VmPlan> {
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

  readonly tolerance = sharedAnswer(async (): Promise<Tolerance> => {
    const bus = await this.#bus();
    const { status } = await this.#poller.poll();
    return unlessVmsOff(bus, status.node.id, () => toleranceOf(bus, status));
  }, TOLERANCE_KEEP_MS);

  async configLog(): Promise<VersionLine[]> {
    const { nodeId, stateDir } = locateNode(this.#paths);
    const bus = await this.#poller.bus();
    const entries = bus === null ? null : await askVersions(bus, nodeId, VERSIONS_LIMIT).catch(() => null);
    return versionList(entries ?? readVersions(stateDir, VERSIONS_LIMIT));
  }

  configText(digest: string): string {
    const text = versionText(locateNode(this.#paths).stateDir, digest);
    if (text !== null) return text;
    const hint = "See: quorate config log";
    throw new QuorateError("NOTHING_KNOWN", `This node has no version ${digest} any more.`, hint);
  }

  async #dryRun(command: VmCommand): Promise<PlanSentences> {
    const bus = await this.#bus();
    const request = { command, isDryRun: true };
    return unlessVmsOff(bus, bus.nodeId, () =>
      bus.request("failover-actuator", "machine-command", bus.nodeId, request, DRY_RUN_LIMIT_MS),
    );
  }

  #nodes(): NodeId[] {
    const { nodeId, stateDir } = locateNode(this.#paths);
    return runningConfiguration(stateDir)?.nodes.map(({ id }) => id) ?? [nodeId];
  }

  async #bus(): Promise<Bus> {
    const bus = await this.#poller.bus();
    if (bus !== null) return bus;
    const hint = "See: quorate status";
    throw new QuorateError("BUS_UNREACHABLE", "The node's local NATS server does not answer.", hint);
  }
}
