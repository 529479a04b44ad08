import { readFileSync } from "node:fs";
import { join } from "node:path";
import { DebianHosts, type DebianHostsPlan } from "../../src/debian/debian-hosts.ts";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import { readManual } from "../../src/debian/manual.ts";
import { LAB_NODES } from "../../src/index.ts";
import { waitUntil } from "../../src/processes.ts";
import { question } from "../../src/cluster/query.ts";
import { type ProductStatus, StatusSchema } from "../product-lab.ts";
import { ROOT } from "../stand-in-plan.ts";

/** The timeout only catches hangs. */
const LIMIT_MS = 180_000;

/** The unit that the manual's first cluster manages. It runs the lab's service on the product's Node. */
const SERVICE_UNIT = `[Service]
ExecStart=/usr/lib/quorate/node /usr/local/lib/vmmgr.mjs --port 1500
`;

/** Starts stock Debian hosts, with only the managed service's unit added. */
export async function startHosts(plan: Partial<DebianHostsPlan> = {}): Promise<DebianHosts> {
  const hosts = await DebianHosts.start({ root: ROOT, ...plan });
  for (const host of firstCluster(hosts)) await addService(host);
  return hosts;
}

/** Installs the service that the manual's cluster manages, which an administrator would already have. */
export async function addService(host: DebianHost): Promise<void> {
  const service = readFileSync(join(ROOT, "packages/lab/assets/service.mjs"), "utf8");
  await host.run("cat > /usr/local/lib/vmmgr.mjs", { input: service });
  await host.run("cat > /etc/systemd/system/vmmgr.service", { input: SERVICE_UNIT });
}

/** Runs the manual's "Install" and "First cluster" steps on its three hosts. Further hosts of the plan stay off. */
export async function startCluster(plan: Partial<DebianHostsPlan> = {}): Promise<DebianHosts> {
  return start(plan, async (hosts, cluster) => {
    await hosts.follow("install", cluster);
    await hosts.follow("first-cluster", cluster);
  });
}

/**
 * Builds the same cluster with one `quorate up --config` on the first host. Quorate is not yet installed on the others.
 */
export async function startClusterByUp(plan: Partial<DebianHostsPlan> = {}): Promise<DebianHosts> {
  return start(plan, async (hosts, [first]) => {
    if (first === undefined) throw new Error("a cluster has hosts");
    const steps = readManual(ROOT).filter(({ procedure }) => procedure === "first-cluster");
    const file = steps.find((step) => step.file !== null);
    await first.run("cat > ~/corosync.conf", { input: file?.text ?? "" });
    await hosts.follow("install", [first]);
    await first.run("quorate up --config ~/corosync.conf --package ~/quorate.deb --yes", {
      timeoutMs: LIMIT_MS,
    });
  });
}

async function start(
  plan: Partial<DebianHostsPlan>,
  setUp: (hosts: DebianHosts, cluster: readonly DebianHost[]) => Promise<void>,
): Promise<DebianHosts> {
  const hosts = await startHosts(plan);
  const cluster = firstCluster(hosts);
  try {
    await setUp(hosts, cluster);
    await untilConverged(cluster);
  } catch (error) {
    await hosts.stop();
    throw error;
  }
  return hosts;
}

export function firstCluster(hosts: DebianHosts): readonly DebianHost[] {
  return hosts.hosts.slice(0, LAB_NODES.length);
}

export async function statusOf(host: DebianHost): Promise<ProductStatus | null> {
  const output = await host.try(question("status").join(" "));
  return output.code === 0 ? StatusSchema.parse(JSON.parse(output.stdout)) : null;
}

/** Waits until all these hosts have joined and none is degraded, and returns the master's id. */
export async function untilConverged(
  hosts: readonly DebianHost[],
  excused: readonly string[] = [],
): Promise<number> {
  let last: (ProductStatus | null)[] = [];
  const isWhole = await waitUntil(
    async () => {
      // The hosts are queried in sequence, because three concurrent commands would time out on a busy computer.
      last = [];
      for (const host of hosts) last.push(await statusOf(host));
      const leaders = new Set(last.map((status) => status?.leader ?? null));
      const isJoined = last.every(
        (status) =>
          status?.degraded.every(({ code }) => excused.includes(code)) === true && status.view !== null,
      );
      return isJoined && leaders.size === 1 && !leaders.has(null);
    },
    LIMIT_MS,
    500,
  );
  const [leader] = last.map((status) => status?.leader ?? null);
  if (isWhole && leader !== undefined && leader !== null) return leader;
  const output = last.map(
    (status, index) => `${hosts[index]?.name}: ${JSON.stringify(status?.degraded)} ${status?.summary}`,
  );
  throw new Error(`the cluster is not whole:\n${output.join("\n")}`);
}
