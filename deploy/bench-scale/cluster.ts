/** The cluster of one case: its hosts, its configuration and its VMs. The benchmark and the generator both derive them. */
import {
  clusterConf,
  DEFAULT_TOPOLOGY,
  type LabTopology,
  labNodes,
  serviceCommand,
} from "../../packages/lab/src/configuration.ts";
import { devicesXml, nbdDiskXml } from "../../packages/lab/src/guest/devices-xml.ts";

export interface Case {
  readonly hosts: number;
  /** The VMs of each host. */
  readonly vms: number;
  /** The VMs of a real host, each of which costs a QEMU process. */
  readonly ownVms: number;
  /** The role of the measured host. */
  readonly role: "master" | "member";
  /** The number of storage endpoints, each of which every host probes. */
  readonly storages: number;
  readonly tokenMs: number;
  readonly followsTools: boolean;
  /** No host is played. */
  readonly allReal: boolean;
  /** A real host keeps its state in memory, so that it never waits for the computer's disk. */
  readonly tmpfs: boolean;
}

export interface Vm {
  readonly name: string;
  readonly node: number;
  readonly number: number;
  readonly storagePort: number;
}

/** The lab's node with the highest priority. */
export const MASTER = 4;
const MEMBER = 2;
export const STORAGE_ADDRESS = "172.31.223.249";
/** An NBD server has this port. The generator listens on the following ones, which only played VMs use. */
export const NBD_PORT = 20_000;
export const RELOCATE_AFTER_MS = 3000;
export const VM_MEMORY_MIB = 16;

export function measuredNode({ role, hosts }: Case): number {
  return role === "master" && hosts > 1 ? MASTER : MEMBER;
}

export function isReal(cluster: Case, node: number): boolean {
  return cluster.allReal || node === measuredNode(cluster);
}

export function storagePorts({ storages }: Case): number[] {
  return Array.from({ length: storages }, (_, index) => NBD_PORT + index);
}

export function topologyOf({ hosts, tokenMs }: Case): LabTopology {
  // A lab has libvirtd only if it has a guest. That guest is never defined.
  return { ...DEFAULT_TOPOLOGY, nodes: hosts, tokenMs, transport: "udpu", guests: 1 };
}

export function configurationOf(cluster: Case): string {
  const storages = storagePorts(cluster).map(
    (port) => `\tstorage {\n\t\taddress: ${STORAGE_ADDRESS}\n\t\tport: ${port}\n\t}\n`,
  );
  const withoutVms = clusterConf({ ...topologyOf(cluster), guests: 0 }, serviceCommand(process.execPath));
  const tools = cluster.followsTools ? "\tlibvirt_tools: follow\n" : "";
  const settings = `\tvcpu_percent: 10000\n\trelocate_after: ${RELOCATE_AFTER_MS}\n`;
  // A master that is short of CPU time would otherwise hand over to a played host, which cannot take the role.
  const oneCandidate = withoutVms.replaceAll(
    /(nodeid: (\d+)\s+prio: )\d+/g,
    (whole, head: string, id: string) =>
      cluster.role === "master" && Number(id) !== measuredNode(cluster) ? `${head}0` : whole,
  );
  return `${oneCandidate}machines {\n${settings}${tools}${storages.join("")}}\n`;
}

export function vmsOf(cluster: Case): Vm[] {
  const owners = labNodes(cluster.hosts).flatMap(({ id }) =>
    Array.from({ length: isReal(cluster, id) ? cluster.ownVms : cluster.vms }, () => id),
  );
  return owners.map((node, index) => ({
    name: `server-${String(index + 1).padStart(4, "0")}`,
    node,
    number: index + 1,
    storagePort: NBD_PORT + (isReal(cluster, node) ? 0 : index % cluster.storages),
  }));
}

/** Further VMs of the measured host, which are never started. */
export function stoppedVmsOf(cluster: Case, count: number): Vm[] {
  const first = vmsOf(cluster).length + 1;
  return Array.from({ length: count }, (_, index) => ({
    name: `stopped-${index + 1}`,
    node: measuredNode(cluster),
    number: first + index,
    storagePort: NBD_PORT,
  }));
}

export function domainXml({ name, number, storagePort }: Vm): string {
  const digits = number.toString(16).padStart(4, "0");
  const mac = `52:54:00:52:${digits.slice(0, 2)}:${digits.slice(2)}`;
  return `<domain type='qemu'>
  <name>${name}</name>
  <uuid>51554f52-4154-4500-b000-00000000${digits}</uuid>
  <memory unit='MiB'>${VM_MEMORY_MIB}</memory>
  <vcpu>1</vcpu>
  <os>
    <type arch='x86_64' machine='pc'>hvm</type>
  </os>
  <features>
    <tcg><tb-cache unit='MiB'>1</tb-cache></tcg>
  </features>
${devicesXml(nbdDiskXml(name, STORAGE_ADDRESS, storagePort), mac)}
</domain>
`;
}
