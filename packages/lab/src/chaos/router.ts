/** Simulates a router on the switch that caches neighbour entries for four hours, as many routers do. */
import { commandAt, inNamespaces, tryCommand } from "../command.ts";
import type { Lab } from "../lab.ts";
import { addressLine, holdNetwork, ipBatch } from "../switch.ts";

const NEIGHBOUR_CACHE_MS = 4 * 3_600_000;
const ADDRESSES = ["172.31.223.1/24", "fd51:223::1/64"];
const CONNECT =
  "use IO::Socket::IP; exit !IO::Socket::IP->new(PeerHost => shift, PeerPort => shift, Timeout => 0.2)";

/**
 * Creates a network namespace for a computer outside the cluster. Disposing of it also removes the switch port named
 * `port`.
 */
export async function createOutsider(lab: Lab, port: string) {
  const { pid } = await holdNetwork(lab.place.runDir);
  const switchPid = lab.switchPid();
  const remove = async () => {
    await tryCommand(inNamespaces(switchPid, "network", ["ip", "link", "delete", port]));
    process.kill(pid, "SIGKILL");
  };
  return { pid, [Symbol.asyncDispose]: remove };
}

/** Configures the namespace of `pid` as the router, on the switch port `router`. */
export async function setUpRouter(lab: Lab, pid: number) {
  const { servicePort, vips } = lab.record();
  const connect = (vip: string) =>
    tryCommand(inNamespaces(pid, "network", ["perl", "-e", CONNECT, vip, String(servicePort)]));
  const configureCache = `for neighbours in /proc/sys/net/ipv[46]/neigh/eth0; do
echo ${NEIGHBOUR_CACHE_MS} > $neighbours/base_reachable_time_ms; echo ${NEIGHBOUR_CACHE_MS / 1000} > $neighbours/delay_first_probe_time; done`;
  await ipBatch(lab.switchPid(), [`link add router up type veth peer name eth0 netns ${pid}`]);
  await commandAt(pid, ["sh", "-ec", configureCache]);
  await ipBatch(pid, ["link set eth0 up", ...ADDRESSES.map((address) => addressLine(address, "eth0"))]);
  return {
    plugInto: (bridge: string) => ipBatch(lab.switchPid(), [`link set router master ${bridge}`]),
    /** Counts the cluster addresses that the router can connect to. */
    reached: async () => (await Promise.all(vips.map(connect))).filter(({ code }) => code === 0).length,
  };
}
