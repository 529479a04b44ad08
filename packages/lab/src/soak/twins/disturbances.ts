/** What happens to the managed twin between two commands. Each returns how the outcome differs from Quorate's plan. */
import { z } from "zod";
import { question } from "../../cluster/query.ts";
import type { DebianHost } from "../../debian/debian-host.ts";
import { parseOrNull } from "../../or-null.ts";
import { waitUntil } from "../../processes.ts";
import { pick } from "../steps.ts";
import { ALLOWED } from "./allowed.ts";
import type { TwinBed } from "./bed.ts";
import { compareFacts, type Difference } from "./facts.ts";
import type { Disturbance } from "./operations.ts";
import type { Role, Twin } from "./twin.ts";

export type Scene = {
  bed: TwinBed;
  twins: Record<Role, Twin>;
  /** Whether the twins have a process. */
  isActive: boolean;
  /** Whether the plan promised a failover when the round began. */
  hadFailover: boolean;
  log: (line: string) => void;
};

const LIMIT_MS = 90_000;
/** The longest wait of a host that has failed repeatedly. */
const READMISSION_TOKENS = 32;
const POLL_MS = 1000;

const PlanSchema = z.object({
  placed: z.array(z.object({ vm: z.string(), to: z.int() })),
  orderedWithinMs: z.number(),
});
const RebootSchema = z.object({ interrupts: z.array(z.string()), obstacles: z.array(z.string()) });
const StatusSchema = z.object({
  quorate: z.string(),
  degraded: z.array(z.object({ code: z.string(), message: z.string() })),
});
const ListSchema = z.object({
  machines: z.array(z.object({ vm: z.string() })),
  hosts: z.array(z.unknown()),
  masterKnown: z.boolean(),
});

export async function listVms(host: DebianHost) {
  return parseOrNull(ListSchema, (await host.try(question("vms").join(" "))).stdout);
}

async function statusOf(host: DebianHost) {
  return parseOrNull(StatusSchema, (await host.try(question("status").join(" "))).stdout);
}

/** Waits until every host has a lease, a master and the reports of all others. */
export async function untilWhole({ cluster, tokenMs }: TwinBed): Promise<Difference[]> {
  const isMember = async (host: DebianHost) => {
    if ((await statusOf(host))?.quorate !== "yes") return false;
    const list = await listVms(host);
    return list?.masterKnown === true && list.hosts.length === cluster.length;
  };
  const isWhole = async () => (await Promise.all(cluster.map(isMember))).every(Boolean);
  return (await waitUntil(isWhole, LIMIT_MS + READMISSION_TOKENS * tokenMs, POLL_MS))
    ? []
    : [{ fact: "cluster", expected: "whole", found: "incomplete" }];
}

/** The plan of a reboot says whether a VM can be live-migrated. Either way the guest must notice nothing. */
async function move({ twins: { plain, unmanaged, managed }, log }: Scene): Promise<Difference[]> {
  const { host, nextHost } = managed;
  const planned = await host.try(`quorate node reboot ${host.address} --dry-run --json`);
  const plan = parseOrNull(RebootSchema, planned.stdout);
  const { code, stderr } = await managed.type("quorate vm move $vm $next");
  log(`quorate vm move from ${host.name} to ${nextHost.name}: exit ${code} ${stderr}`);
  if (code !== 0)
    log(`the plan of a reboot: ${plan?.obstacles.join(" ") ?? planned.stdout + planned.stderr}`);
  else for (const twin of [plain, unmanaged]) await twin.type(ALLOWED.ejected.script);
  const mayStay = code !== 0 && plan?.interrupts.includes(managed.name) === true;
  const expected = mayStay ? host : nextHost;
  await waitUntil(() => code !== 0 || managed.host === expected, LIMIT_MS, POLL_MS);
  return compareFacts({ "host after the move": expected.name }, { "host after the move": managed.host.name });
}

/** The other twins crash too, and are started by hand. */
async function powerCut(scene: Scene): Promise<Difference[]> {
  const { bed, twins, isActive, log } = scene;
  const { managed, plain, unmanaged } = twins;
  const { host, nextHost: survivor } = managed;
  await host.run(`quorate vm policy ${managed.name} --relocate-after 0`);
  const plan = PlanSchema.parse(
    JSON.parse(await survivor.run(`quorate plan --if "node ${bed.cluster.indexOf(host) + 1} down" --json`)),
  );
  const placed = plan.placed.find(({ vm }) => vm === managed.name);
  const promised = placed === undefined ? null : pick(bed.cluster, placed.to - 1);
  const differences = isActive && promised === null && scene.hadFailover ? await unreportedLoss(managed) : [];
  log(`${host.name} loses power; the plan starts the VM on ${promised?.name ?? "no host"}`);
  if (isActive)
    for (const twin of [plain, unmanaged]) await twin.type("kill -KILL $(cat /run/libvirt/qemu/$vm.pid)");
  await host.cutPower();

  const runsElsewhere = async () =>
    managed.host !== host && (await managed.type("virsh domstate $vm")).stdout.startsWith("running");
  const expectHost = async (fact: string, expected: string, limitMs: number, name: () => string) => {
    const found = (await waitUntil(runsElsewhere, limitMs, POLL_MS)) ? name() : "none";
    if (found !== expected) differences.push({ fact, expected, found });
  };
  const limitMs = promised === null ? plan.orderedWithinMs + bed.tokenMs : LIMIT_MS;
  await expectHost("host after the power cut", promised?.name ?? "none", limitMs, () => managed.host.name);
  if (isActive && promised === null) {
    const { code, stderr } = await survivor.try(`quorate node confirm-off ${host.address} --yes`);
    log(`quorate node confirm-off: exit ${code} ${stderr}`);
    await expectHost("host after confirm-off", "another", LIMIT_MS / 3, () => "another");
  }

  await host.boot();
  differences.push(...(await untilWhole(bed)));
  await survivor.run(`quorate vm policy ${managed.name} --relocate-after default`);
  if (isActive)
    for (const twin of [plain, unmanaged]) await twin.type(`virsh start $vm; ${ALLOWED.crashed.script}`);
  return differences;
}

async function unreportedLoss({ host, name }: Twin): Promise<Difference[]> {
  const degraded = (await statusOf(host))?.degraded ?? [];
  if (degraded.some(({ message }) => message.includes(name))) return [];
  return [
    { fact: "status after the failover has ended", expected: "degraded", found: "silent about the VM" },
  ];
}

/** The hosts lose their link for longer than a lease. */
async function outage({ bed, log, twins: { plain, managed } }: Scene): Promise<Difference[]> {
  const script = `ip link set eth0 down; sleep ${(2 * bed.tokenMs) / 1000}; ip link set eth0 up`;
  log(`on ${plain.host.name} and ${managed.host.name}: ${script}`);
  await Promise.all([plain, managed].map(({ host }) => host.run(script)));
  return await untilWhole(bed);
}

export const DISTURB: Record<Disturbance, (scene: Scene) => Promise<Difference[]>> = {
  move,
  "power-cut": powerCut,
  outage,
};
