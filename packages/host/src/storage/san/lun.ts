import { type NodeId, QuorateError, type ViewName } from "@quorate/contracts";
import type { LunPath, PathAccess } from "./block-devices.ts";
import type { LunPaths } from "./lun-paths.ts";
import { foreignKeys, keyOf, keysOfNode, keysToPreempt } from "./reservation-keys.ts";
import type { Reservation, ScsiCommands } from "./scsi-commands.ts";

const PREEMPT_ROUNDS = 3;

export interface LunContext {
  readonly scsi: ScsiCommands;
  readonly cluster: string;
  readonly node: NodeId;
  /** Its owner calls `all` at the start of each operation, so that new paths are found. */
  readonly paths: LunPaths;
}

export interface LunState {
  /** A path that has just answered. */
  readonly device: string;
  readonly keys: readonly string[];
  readonly reservation: Reservation;
}

export interface Registration {
  /** The devices of the paths that have no key, and were not given one. */
  readonly missing: readonly string[];
  /** The errors of paths that failed while another one has the key. */
  readonly problems: readonly QuorateError[];
  readonly state: LunState;
}

/** The reservations of one LUN, as this host sees them. Its caller runs one method at a time. All throw QuorateError. */
export class Lun {
  readonly wwid: string;
  readonly #context: LunContext;
  /** The paths and keys when every path was last seen to have this host's key. It only saves commands. */
  #verified = "";
  #registered: readonly string[] = [];
  /** How many entries this host had in the list of keys when its paths could last write. */
  #entries = 0;

  constructor(wwid: string, context: LunContext) {
    this.wwid = wwid;
    this.#context = context;
  }

  /** The paths that take reservation commands. Active ones come first, because their controller has the writes to abort. */
  get paths(): LunPath[] {
    return this.#pathsThatAre("active", "standby");
  }

  #pathsThatAre(...wanted: PathAccess[]): LunPath[] {
    const paths = this.#context.paths.of(this.wwid).filter(({ isUp }) => isUp);
    return wanted.flatMap((each) => paths.filter(({ access }) => access === each));
  }

  async read(): Promise<LunState> {
    const { scsi } = this.#context;
    let failure: unknown = noPath(this.wwid);
    // The kernel learns only from a command that a port is available again.
    for (const { device } of this.#pathsThatAre("active", "standby", "unavailable")) {
      try {
        const [keys, reservation] = await Promise.all([scsi.readKeys(device), scsi.readReservation(device)]);
        return { device, keys, reservation };
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  /** Gives every path the key for `view`. A path without any key gets one only if `mayRegister`. */
  async register(view: ViewName, mayRegister: boolean): Promise<Registration> {
    const { scsi, cluster, node } = this.#context;
    const key = keyOf(cluster, node, view);
    const [paths, before] = [this.paths, await this.read()];
    // The read may have succeeded through a port that the kernel still lists as unavailable.
    if (paths.length === 0) throw noPath(this.wwid);
    const summary = ({ keys }: LunState) => JSON.stringify([key, paths, keysOfNode(keys, cluster, node)]);
    if (summary(before) === this.#verified) return { missing: [], problems: [], state: before };
    this.#verified = "";
    const known = [...new Set(keysOfNode(before.keys, cluster, node))].reverse();
    // Another program's reservation may be meant to keep this host out.
    const isOthers =
      before.reservation !== "none" && foreignKeys(before.keys, cluster).length === new Set(before.keys).size;
    if (isOthers) throw usedByOthers(this.wwid, before, cluster);
    if (this.#hasLostEntries(before)) {
      if (!mayRegister) return { missing: paths.map(({ device }) => device), problems: [], state: before };
      for (const { device } of paths) for (const old of known) await scsi.unregister(device, old);
    }
    const results = await Promise.allSettled(
      paths.map(({ device }) => this.#registerPath(device, known, key, mayRegister)),
    );
    const having = (value: boolean) =>
      paths
        .filter((_, index) => results[index]?.status === "fulfilled" && results[index].value === value)
        .map(({ device }) => device);
    const problems = results.flatMap((result) =>
      result.status === "rejected" ? [result.reason as QuorateError] : [],
    );
    this.#registered = having(true);
    if (problems[0] !== undefined && problems.length === paths.length) throw problems[0];
    const state = await this.read();
    this.#entries = keysOfNode(state.keys, cluster, node).length;
    // A preempt since the last command has removed the key from all paths.
    if (!state.keys.includes(key)) return { missing: paths.map(({ device }) => device), problems, state };
    if (this.#registered.length === paths.length) this.#verified = summary(state);
    return { missing: having(false), problems, state };
  }

  /**
   * A late preempt may take the keys of this host's earlier logins. LIO then refuses its other paths too, although it still
   * lists them, until they register anew. That needs another host's key, or the reservation would end with the last one.
   */
  #hasLostEntries({ keys }: LunState): boolean {
    const { length } = keysOfNode(keys, this.#context.cluster, this.#context.node);
    return length > 0 && length < this.#entries && length < keys.length;
  }

  /** Only a command can tell whether a path is registered, because the list of keys does not name the paths. */
  async #registerPath(
    device: string,
    known: readonly string[],
    key: string,
    mayRegister: boolean,
  ): Promise<boolean> {
    const { scsi } = this.#context;
    for (const old of known) if (await scsi.replaceKey(device, old, key)) return true;
    // Some arrays share a registration among their ports, so another path may just have given this one the key.
    const hasKey = () => scsi.hasKey(device, key);
    if (known.some((old) => old !== key) && (await hasKey())) return true;
    if (!mayRegister) return false;
    if ((await scsi.register(device, key)) || (await hasKey())) return true;
    throw new QuorateError(
      "UNSAFE",
      `The path ${device} to ${this.wwid} is registered with another program's key.`,
      `See: sg_persist --read-full-status ${device}. Remove reservation_key from multipath.conf, if it is set.`,
    );
  }

  /** From now on only registered paths may write. `own` is the view under which this host has registered. */
  async reserve(own: ViewName): Promise<void> {
    const { scsi, cluster, node } = this.#context;
    if (!(await scsi.reserve(this.#ownPath(), keyOf(cluster, node, own)))) throw notRegistered(this.wwid);
  }

  /** Resolves when no host but the spared ones can write, and none of the others' writes is left in the array. */
  async fence(own: ViewName, spared: readonly NodeId[], view: ViewName): Promise<void> {
    const { scsi, cluster, node } = this.#context;
    const key = keyOf(cluster, node, own);
    const victimsIn = ({ keys }: LunState) => keysToPreempt(keys, cluster, [node, ...spared], view);
    const { state: before } = await this.register(own, false);
    this.refuseOthers(before);
    if (before.reservation === "none") await this.reserve(own);
    // A conflict means that a key is gone already, or that its host has just replaced it. The next read tells which.
    let victims = victimsIn(before);
    for (let round = 0; victims.length > 0 && round < PREEMPT_ROUNDS; round += 1) {
      let hasMissed = false;
      for (const victim of victims)
        if (!(await scsi.preemptAndAbort(this.#ownPath(), key, victim))) hasMissed = true;
      victims = hasMissed ? victimsIn(await this.read()) : [];
    }
    // LIO aborts only the commands of the reservation's holder. The reset is also due if another host has preempted
    // the keys, since that host may not have got as far.
    await scsi.resetLun(this.#ownPath());
    const after = await this.read();
    this.refuseOthers(after);
    if (!after.keys.includes(key)) throw notRegistered(this.wwid);
    if (after.reservation === "all-registrants" && victimsIn(after).length === 0) return;
    throw new QuorateError(
      "TOOL_FAILED",
      `${this.wwid} still lets a fenced host write: ${after.reservation === "none" ? "it is not reserved" : `it lists the key ${victimsIn(after).join(", ")}`}.`,
      `It is tried again. See: sg_persist --read-full-status ${after.device}`,
    );
  }

  /** A fenced host could go on writing under a key that Quorate does not know. */
  refuseOthers(state: LunState): void {
    const { cluster } = this.#context;
    if (state.reservation === "other" || foreignKeys(state.keys, cluster).length > 0)
      throw usedByOthers(this.wwid, state, cluster);
  }

  #ownPath(): string {
    const path = this.paths.find(({ device }) => this.#registered.includes(device));
    if (path === undefined) throw notRegistered(this.wwid);
    return path.device;
  }
}

export function noPath(wwid: string): QuorateError {
  return new QuorateError(
    "STORAGE_UNREACHABLE",
    `This host has no working path to the LUN ${wwid}.`,
    "Map the LUN to this host on the array, and log in. See: lsblk --scsi --output +WWN,STATE",
  );
}

export function notRegistered(wwid: string): QuorateError {
  return new QuorateError(
    "STORAGE_UNREACHABLE",
    `This host is not registered with the LUN ${wwid}, so it cannot write to it.`,
    "It registers by itself while it is a member. See `quorate log failover-actuator` if it does not.",
  );
}

function usedByOthers(wwid: string, { device, keys }: LunState, cluster: string): QuorateError {
  const foreign = foreignKeys(keys, cluster);
  const what = foreign.length === 0 ? "a reservation of another type" : `the key ${foreign.join(", ")}`;
  return new QuorateError(
    "UNSAFE",
    `The LUN ${wwid} has ${what} of another program or cluster, so Quorate cannot fence with it.`,
    `Find its owner, and have it unregister: sg_persist --read-full-status ${device}`,
  );
}
