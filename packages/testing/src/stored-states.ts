/** The disks that three hosts of each release had at a power cut. The archives are in packages/contracts/test/released. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const RELEASED = join(import.meta.dirname, "../../contracts/test/released");
const PREVIOUS_RELEASE = "a7e66e5a";

export interface StoredState {
  /** The release's commit. */
  release: string;
  /** The newest revision of the configuration. */
  newest: { term: number; version: number };
  /** The number of revisions in the history, by node. */
  revisions: Record<number, number>;
  /** The number of lines that `quorate log` printed on node 2. */
  logLines: number;
  vms: StoredVm[];
  /** Whether the release had the cluster records. */
  hasClusterRecords: boolean;
  /** Whether `libvirt_tools` was `follow`, so that each VM's domain has a baseline. */
  hasBaselines: boolean;
}

interface StoredVm {
  vm: string;
  /** The node that has the VM's record. */
  node: number;
  wanted: "running" | "stopped";
  prio: number;
}

/** The arguments are the nodes that have the records of vm1, vm2 and vm3. */
function vmsOn(first: number, second: number, third: number, thirdPrio = 0): StoredVm[] {
  return [
    { vm: "vm1", node: first, wanted: "running", prio: 10 },
    { vm: "vm2", node: second, wanted: "running", prio: 0 },
    { vm: "vm3", node: third, wanted: "stopped", prio: thirdPrio },
  ];
}

export const STORED_NODES = [2, 4, 8];

export const PREVIOUS_STATE: StoredState = {
  release: PREVIOUS_RELEASE,
  newest: { term: 4, version: 6 },
  revisions: { 2: 9, 4: 8, 8: 9 },
  logLines: 106,
  vms: vmsOn(2, 8, 2),
  hasClusterRecords: true,
  hasBaselines: true,
};

export const STORED_STATES: StoredState[] = [
  {
    release: "998cd12",
    newest: { term: 2, version: 5 },
    revisions: { 2: 7, 4: 7, 8: 7 },
    logLines: 20,
    vms: vmsOn(2, 4, 8, 5),
    hasClusterRecords: false,
    hasBaselines: false,
  },
  {
    release: "7f31c106",
    newest: { term: 4, version: 3 },
    revisions: { 2: 5, 4: 5, 8: 5 },
    logLines: 86,
    vms: vmsOn(2, 2, 8),
    hasClusterRecords: false,
    hasBaselines: false,
  },
  {
    release: "5d979295",
    newest: { term: 4, version: 5 },
    revisions: { 2: 7, 4: 7, 8: 7 },
    logLines: 100,
    vms: vmsOn(2, 8, 2),
    hasClusterRecords: true,
    hasBaselines: false,
  },
  {
    release: "7fccb395",
    newest: { term: 4, version: 6 },
    revisions: { 2: 9, 4: 8, 8: 9 },
    logLines: 103,
    vms: vmsOn(2, 8, 2),
    hasClusterRecords: true,
    hasBaselines: true,
  },
  PREVIOUS_STATE,
];

/** Unpacks each node's `etc` and `state` into `directory`/NODE. */
export function unpackStoredState({ release }: StoredState, directory: string): void {
  for (const node of STORED_NODES) {
    const disk = join(directory, String(node));
    mkdirSync(disk, { recursive: true });
    execFileSync("tar", ["-xzf", join(RELEASED, release, `state/node-${node}.tar.gz`), "-C", disk]);
  }
}

/** Reads a snapshot of the previous release's interfaces, such as `help.txt`. */
export function previousSurface(name: string): string {
  return readFileSync(join(RELEASED, PREVIOUS_RELEASE, "surface", name), "utf8");
}
