/** A machine at the switch that keeps what it has learnt of its neighbours for four hours, as many routers do. */
import { command, inNamespaces, tryCommand } from "../command.ts";
import type { Lab } from "../lab.ts";
import { addressLine, holdNetwork, ipBatch } from "../switch.ts";

const KEPT_MS = 4 * 3_600_000;
const ADDRESSES = ["172.31.223.1/24", "fd51:223::1/64"];
const CONNECT =
  "use IO::Socket::IP; exit !IO::Socket::IP->new(PeerHost => shift, PeerPort => shift, Timeout => 0.2)";

export interface Router {
  plugInto(bridge: string): Promise<void>;
  /** How many of the cluster's addresses answer it. */
  reached(): Promise<number>;
}

export async function withRouter(lab: Lab, body: (router: Router) => Promise<void>): Promise<void> {
  const { pid } = await holdNetwork(lab.place.runDir);
  const switchPid = lab.switchPid();
  const port = String(lab.record().servicePort);
  const connect = (vip: string) =>
    tryCommand(inNamespaces(pid, "network", ["perl", "-e", CONNECT, vip, port]));
  const keep = `for neighbours in /proc/sys/net/ipv[46]/neigh/eth0; do
echo ${KEPT_MS} > $neighbours/base_reachable_time_ms; echo ${KEPT_MS / 1000} > $neighbours/delay_first_probe_time; done`;
  try {
    await ipBatch(switchPid, [`link add router up type veth peer name eth0 netns ${pid}`]);
    await command(inNamespaces(pid, "network", ["sh", "-ec", keep]));
    await ipBatch(pid, ["link set eth0 up", ...ADDRESSES.map((address) => addressLine(address, "eth0"))]);
    await body({
      plugInto: (bridge) => ipBatch(switchPid, [`link set router master ${bridge}`]),
      reached: async () =>
        (await Promise.all(lab.record().vips.map(connect))).filter(({ code }) => code === 0).length,
    });
  } finally {
    await tryCommand(inNamespaces(switchPid, "network", ["ip", "link", "delete", "router"]));
    process.kill(pid, "SIGKILL");
  }
}
