/** A machine at the switch that keeps what it has learnt of its neighbours for four hours, as many routers do. */
import { commandAt, inNamespaces, tryCommand } from "../command.ts";
import type { Lab } from "../lab.ts";
import { addressLine, holdNetwork, ipBatch } from "../switch.ts";

const KEPT_MS = 4 * 3_600_000;
const ADDRESSES = ["172.31.223.1/24", "fd51:223::1/64"];
const CONNECT =
  "use IO::Socket::IP; exit !IO::Socket::IP->new(PeerHost => shift, PeerPort => shift, Timeout => 0.2)";

/** A network for a machine that is not ours. It goes with its cable, whose end in the switch is `port`. */
export async function holdStranger(lab: Lab, port: string) {
  const { pid } = await holdNetwork(lab.place.runDir);
  const switchPid = lab.switchPid();
  const remove = async () => {
    await tryCommand(inNamespaces(switchPid, "network", ["ip", "link", "delete", port]));
    process.kill(pid, "SIGKILL");
  };
  return { pid, [Symbol.asyncDispose]: remove };
}

/** Makes the router of the stranger `pid`, whose port is `router`. */
export async function setUpRouter(lab: Lab, pid: number) {
  const { servicePort, vips } = lab.record();
  const connect = (vip: string) =>
    tryCommand(inNamespaces(pid, "network", ["perl", "-e", CONNECT, vip, String(servicePort)]));
  const keep = `for neighbours in /proc/sys/net/ipv[46]/neigh/eth0; do
echo ${KEPT_MS} > $neighbours/base_reachable_time_ms; echo ${KEPT_MS / 1000} > $neighbours/delay_first_probe_time; done`;
  await ipBatch(lab.switchPid(), [`link add router up type veth peer name eth0 netns ${pid}`]);
  await commandAt(pid, ["sh", "-ec", keep]);
  await ipBatch(pid, ["link set eth0 up", ...ADDRESSES.map((address) => addressLine(address, "eth0"))]);
  return {
    plugInto: (bridge: string) => ipBatch(lab.switchPid(), [`link set router master ${bridge}`]),
    /** How many of the cluster's addresses answer it. */
    reached: async () => (await Promise.all(vips.map(connect))).filter(({ code }) => code === 0).length,
  };
}
