/** Installs Quorate on the storage test bed by the manual's commands, and reads the cluster's state. */
import { QuorateError } from "@quorate/contracts";
import { z } from "zod";
import { question } from "../cluster/query.ts";
import { SERVICE_PORT, VIP } from "../configuration.ts";
import { parseOrNull } from "../or-null.ts";
import { poll } from "../processes.ts";
import { inviteWitness } from "../test-bed.ts";
import { type EmulatedHost, LIMIT_MS } from "./emulated-host.ts";
import { type StorageBed, storageAddressOf } from "./storage-bed.ts";

/** Like all durations in the configuration, this is in the test bed's slow time. */
export const TOKEN_MS = 3000;
export const RELOCATE_AFTER_MS = 3000;
/** An emulated host that encrypts a resync as fast as it can has no CPU time left to renew its lease. */
const RESYNC_MIB_PER_S = 1;
/** Each query takes CPU time from the host that answers it. */
const POLL_MS = 2000;

/** An emulated host is often late with a renewal, and the next one succeeds. */
const LATE_RENEWAL = "GATE_LATE";

const PACKAGE = "/root/quorate/dist/quorate_*_amd64.deb";

/** The managed service is in Perl, because Node takes seconds to start here. A node in a container sees this path too. */
const SERVICE_FILE = "/etc/quorate/vmmgr.pl";
const SERVICE = `use IO::Socket::INET;
$SIG{PIPE} = "IGNORE";
$server = IO::Socket::INET->new(LocalPort => ${SERVICE_PORT}, Listen => 64, ReuseAddr => 1) or die $!;
while ($client = $server->accept) { sysread $client, $_, 4096; print $client "HTTP/1.0 200 OK\\r\\n\\r\\n"; close $client }
`;

function configuration(hosts: readonly EmulatedHost[], hasTwoRings: boolean): string {
  const ring1 = (address: string) => (hasTwoRings ? `ring1_addr: ${storageAddressOf(address)}\n` : "");
  const nodes = hosts.map(
    ({ id, address }) => `node {\nring0_addr: ${address}\n${ring1(address)}nodeid: ${id}\n}\n`,
  );
  return `totem {\nversion: 2\ncluster_name: storage\nconfig_version: 1\ntransport: udpu\ntoken: ${TOKEN_MS}\n}
cluster_ip {\naddress: ${VIP}\nCloudIpDev: vmbr0\nCloudMask: 24\n}
ihttpd {\ncount: 1\nport0: ${SERVICE_PORT}\n}
managed_service {\ncommand: exec perl ${SERVICE_FILE}\n}
machines {\nvcpu_percent: 5000\nshutdown_grace: 1000\nrelocate_after: ${RELOCATE_AFTER_MS}\nresync_bandwidth: ${RESYNC_MIB_PER_S}\n}
nodelist {\n${nodes.join("")}}\n`;
}

/** Boots the hosts and the server, and resolves when they form a cluster. The server is its witness, or a third host. */
export async function startCluster(
  bed: StorageBed,
  print: (line: string) => void,
  server: "witness" | "host" = "witness",
  { hasRealTime = false, hasTwoRings = false } = {},
): Promise<void> {
  await Promise.all(
    [...bed.hosts, bed.server].map(async (computer) => {
      await computer.boot();
      print(`${computer.name} has booted.`);
      // Installing its package would have started it. For the first 50 s it grants no lock, so no VM could start.
      if (computer === bed.server) await computer.run("systemctl start nfs-server");
      if (hasRealTime) await computer.run("rm /etc/systemd/system/quorate.service.d/lab.conf");
      await installPackage(computer);
    }),
  );
  print("Quorate is installed.");
  await formCluster(bed, server === "host" ? [bed.server] : [], hasTwoRings);
  print("The hosts form a cluster.");
  if (server === "host") return;
  await addWitness(bed);
  print("The witness votes.");
}

/** apt-get is slow under emulation, and would only add the dependencies, which the image has. */
export async function installPackage(computer: EmulatedHost): Promise<void> {
  await computer.run(`dpkg --force-unsafe-io --install ${PACKAGE}`);
}

export async function formCluster(
  bed: StorageBed,
  further: readonly EmulatedHost[] = [],
  hasTwoRings = false,
): Promise<void> {
  const [first, second] = bed.hosts;
  const hosts = [first, second, ...further];
  await first.run(`cat > ${SERVICE_FILE}`, { input: SERVICE });
  const files = await first.run(
    `cat > /etc/quorate/cluster.conf; quorate init --node-id ${first.id} >&2; tar -cC /etc quorate | base64`,
    { input: configuration(hosts, hasTwoRings) },
  );
  for (const host of hosts.slice(1))
    await host.run(`base64 -d | tar -xC /etc; quorate init --node-id ${host.id}`, { input: files });
  await Promise.all(
    hosts.map((host) =>
      host.run(`echo QUORATE_NODE_ID=${host.id} > /etc/quorate/node.env
systemctl enable --no-reload quorate-gates quorate; systemctl start quorate`),
    ),
  );
  // Only the first two hosts count as the test bed's.
  if (further.length > 0) await first.run(`until quorate master move ${first.id}; do sleep 2; done`);
  await untilWhole(bed, hosts.length);
}

export async function addWitness(bed: StorageBed): Promise<void> {
  const [host] = bed.hosts;
  await host.run("quorate keys rotate --yes");
  await inviteWitness(host, bed.server);
  await untilWhole(bed);
}

const StatusSchema = z.object({
  leader: z.int().nullable(),
  votes: z.object({ present: z.int() }).nullable(),
  view: z.object({ members: z.array(z.int()) }).nullable(),
  configuration: z.object({ version: z.int().nullable(), committed: z.boolean() }),
  degraded: z.array(z.object({ code: z.string(), message: z.string() })),
});

export type ClusterState = { master: EmulatedHost; configVersion: number };

/** Waits until both hosts are in the view of one master, on one configuration, and nothing is degraded. */
export async function untilWhole(bed: StorageBed, votes = 3): Promise<ClusterState> {
  let last: (z.infer<typeof StatusSchema> | null)[] = [];
  const read = async (host: EmulatedHost) =>
    parseOrNull(StatusSchema, (await host.try(question("status").join(" "))).stdout);
  const check = async () => {
    last = await Promise.all(bed.hosts.map(read));
    const master = bed.hosts.find(({ id }) => id === last[0]?.leader);
    const configVersion = last[0]?.configuration.version ?? null;
    if (master === undefined || configVersion === null) return null;
    const isWhole = last.every(
      (status) =>
        status?.leader === master.id &&
        status.votes?.present === votes &&
        bed.hosts.every(({ id }) => status.view?.members.includes(id) === true) &&
        status.configuration.version === configVersion &&
        status.configuration.committed &&
        // Two hosts without their witness are degraded by design.
        (votes < 3 || status.degraded.every(({ code }) => code === LATE_RENEWAL)),
    );
    return isWhole ? { master, configVersion } : null;
  };
  const state = await poll(check, LIMIT_MS, POLL_MS);
  if (state === null) throw bedError(`the cluster is not whole: ${JSON.stringify(last)}`);
  return state;
}

/** Returns what each host that has power has decided lately, to explain a failure. */
export async function recentLogs(bed: StorageBed): Promise<string> {
  const script = "tail -n 25 /var/lib/quorate/log/{failover-actuator,quorum-evaluator}.log; dmesg | tail";
  const logs = bed.hosts.map(async (host) => {
    const result = await host.try(script, { timeoutMs: 30_000 }).catch(() => null);
    return `--- ${host.name}\n${result?.stdout ?? host.console}`;
  });
  return (await Promise.all(logs)).join("\n");
}

export function bedError(what: string): QuorateError {
  return new QuorateError("SERVICE_FAILED", what, "The hosts' logs say more.");
}
