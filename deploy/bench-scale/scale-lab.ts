/** Builds the lab of one case: its real hosts, the storage of their VMs, and the generator that plays the other hosts. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "../../packages/contracts/src/index.ts";
import { labNodes } from "../../packages/lab/src/configuration.ts";
import { hostDir } from "../../packages/lab/src/host.ts";
import { Lab } from "../../packages/lab/src/lab.ts";
import { ROOT } from "../../packages/lab/src/paths.ts";
import { quoratePlan } from "../../packages/lab/src/plan.ts";
import { type Release, withRelease } from "../../packages/lab/src/releases.ts";
import { addressLine, ipBatch } from "../../packages/lab/src/switch.ts";
import {
  type Case,
  configurationOf,
  domainXml,
  isReal,
  measuredNode,
  NBD_PORT,
  STORAGE_ADDRESS,
  topologyOf,
  type Vm,
  vmsOf,
} from "./cluster.ts";
import { type Helper, startHelper } from "./helper.ts";
import type { Generator } from "./played/main.ts";
import type { Probe } from "./probe.ts";

export interface ScaleLab {
  readonly lab: Lab;
  readonly cluster: Case;
  readonly node: number;
  readonly probe: Helper<Probe>;
  /** Null if all hosts are real. */
  readonly generator: Helper<Generator> | null;
}

const CLUSTER_NAME = "VMmanager";
const DEFINE_LIMIT_MS = 300_000;
const BIOS = "/usr/share/seabios/bios-256k.bin";
/** Replaces the host's BIOS by `hlt` instructions, so that a VM is a real QEMU process whose guest takes no CPU time. */
const HALT_GUESTS = [
  "sh",
  "-c",
  `head -c 262144 /dev/zero | tr '\\0' '\\364' >/run/halt.bin && mount --bind /run/halt.bin ${BIOS}`,
];

/** The logs stay on the disk, where the benchmark reads them. */
const STATE_IN_MEMORY = [
  "sh",
  "-c",
  `cd /var/lib/quorate && mkdir -p log && mount -t tmpfs -o mode=0700 tmpfs "$PWD" && mkdir "$PWD/log" &&
   mount --no-canonicalize --bind log "$PWD/log"`,
];

/** The caller takes the lab down, also if this fails. */
export async function startScaleLab(name: string, cluster: Case, release?: Release): Promise<ScaleLab> {
  const whole = quoratePlan(ROOT, name, topologyOf(cluster), configurationOf(cluster));
  const plan = { ...whole, hosts: whole.hosts.filter(({ id }) => isReal(cluster, id)) };
  for (const { program } of plan.hosts)
    program.prepare.unshift(HALT_GUESTS, ...(cluster.tmpfs ? [STATE_IN_MEMORY] : []));
  const lab = await Lab.up(name, release === undefined ? plan : withRelease(plan, release), { own: true });

  const played = labNodes(cluster.hosts).filter(({ id }) => !isReal(cluster, id));
  const addresses = [STORAGE_ADDRESS, ...played.map(({ address }) => address)];
  await ipBatch(
    lab.clientPid(),
    addresses.map((address) => addressLine(`${address}/24`, "vip0")),
  );
  lab.spawn("client", nbdServer(cluster)).stderr?.resume();

  const node = measuredNode(cluster);
  const initPid = lab.host(node).init?.pid ?? 0;
  const probeArgs = [`/proc/${initPid}/root/run/quorate`, CLUSTER_NAME, String(node)];
  const probe = startHelper<Probe>(lab, initPid, join(import.meta.dirname, "probe.ts"), probeArgs);
  const generatorArgs = [JSON.stringify(cluster), join(hostDir(lab.record(), node), "etc/keys")];
  const generatorFile = join(import.meta.dirname, "played/main.ts");
  const generator = cluster.allReal
    ? null
    : startHelper<Generator>(lab, lab.clientPid(), generatorFile, generatorArgs);
  return { lab, cluster, node, probe, generator };
}

/** One server with an empty disk for each real VM. */
function nbdServer(cluster: Case): string[] {
  const exports = vmsOf(cluster)
    .filter(({ node }) => isReal(cluster, node))
    .flatMap(({ name }) => [
      `--blockdev=null-co,node-name=${name}`,
      `--export=nbd,id=${name},node-name=${name},writable=on`,
    ]);
  const listen = `--nbd-server=addr.type=inet,addr.host=${STORAGE_ADDRESS},addr.port=${NBD_PORT}`;
  return ["qemu-storage-daemon", listen, ...exports];
}

/** Defines the VMs of a lab without a generator, whose cluster records would otherwise have them from the start. */
export async function defineVms(
  { lab, node: measured }: ScaleLab,
  all: readonly Vm[],
  ...flags: string[]
): Promise<void> {
  const directory = join(hostDir(lab.record(), measured), "etc/vms");
  mkdirSync(directory, { recursive: true });
  for (const [node, vms] of Map.groupBy(all, (vm) => vm.node)) {
    for (const vm of vms) writeFileSync(join(directory, `${vm.name}.xml`), domainXml(vm));
    const files = vms.map(({ name }) => `/etc/quorate/vms/${name}.xml`);
    await quorate(
      lab,
      measured,
      ["vm", "define", ...files, "--node", String(node), ...flags],
      DEFINE_LIMIT_MS,
    );
  }
}

/** Runs a command that must succeed. */
export async function quorate(lab: Lab, node: number, args: string[], limitMs?: number): Promise<void> {
  const { code, stdout, stderr } = await lab.quorate(node, args, limitMs);
  if (code === 0) return;
  const message = `quorate ${args.slice(0, 3).join(" ")} ended with ${code}: ${(stderr || stdout).trim()}`;
  throw new QuorateError("SERVICE_FAILED", message, "The hosts' logs say more.");
}
