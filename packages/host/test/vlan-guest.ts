/**
 * Tests the cluster address on a VLAN of a bond. It runs in a VM, whose kernel has features that the test computer's
 * may lack, and prints one line for each check that passed.
 */
import { equal } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import type { ClusterIp } from "@quorate/contracts";
import { createIpTool, createRealAddress, createRealCarrier, createRealGate } from "../src/index.ts";
import { monotonicNowUs } from "../src/tools/host-context.ts";
import { LINK_HELPER_SOURCE } from "../src/scripts.embedded.ts";

const DEVICE = "uplink.7";
const VIP: ClusterIp = { address: "10.9.0.100", family: 4, device: DEVICE, prefixLength: 24 };
const FAR = ["nsenter", "--net=/run/netns/far"];
const LIMIT_MS = 30_000;

/** Two bonded NICs on one switch, with traffic tagged for VLAN 7. */
const NETWORK = `
ip netns add far
ip link add uplink type bond mode active-backup miimon 100
ip -n far link add switch type bridge
for n in 0 1; do
  ip link add card$n type veth peer name port$n netns far
  ip link set card$n master uplink
  ip -n far link set port$n master switch up
done
ip link set uplink up
ip link add link uplink name ${DEVICE} type vlan id 7
ip link set ${DEVICE} up
ip addr add 10.9.0.1/24 dev ${DEVICE}
ip -n far link set switch up
ip -n far link add link switch name switch.7 type vlan id 7
ip -n far link set switch.7 up
ip -n far addr add 10.9.0.2/24 dev switch.7`;

/** The same bond as a bridge's uplink. The veth stands for a guest, whose port keeps the bridge's carrier up. */
const VLAN_ON_BRIDGE = `
ip link add vmbr0 up type bridge
ip link set uplink master vmbr0
ip link add guest0 up master vmbr0 type veth peer name guest1
ip link set guest1 up
ip link add link vmbr0 name vmbr0.10 up type vlan id 10`;

function run(script: string): string {
  return execFileSync("sh", ["-ec", script], { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
}

function succeeds(script: string): boolean {
  try {
    run(script);
    return true;
  } catch {
    return false;
  }
}

/** The neighbour cache is flushed, so that the ping depends on ARP. */
function isAnswered(): boolean {
  run("ip -n far neigh flush dev switch.7");
  return succeeds(`${FAR.join(" ")} ping -n -c 1 -W 1 ${VIP.address}`);
}

/**
 * Returns the link helper's reply to an announcement. The helper is run directly, because this VM may need seconds to
 * start it.
 */
function announced(): string {
  const input = `announce 1 ${DEVICE} ${VIP.address}\n`;
  return execFileSync("perl", ["-e", LINK_HELPER_SOURCE], { input, encoding: "utf8" }).trim();
}

async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  const endMs = performance.now() + LIMIT_MS;
  while (!(await holds())) {
    if (performance.now() > endMs) throw new Error(`not seen: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  process.stdout.write(`seen: ${what}\n`);
}

run(`ip link set lo up${NETWORK}\nip -n far link set lo up`);
const context = { nowUs: monotonicNowUs };
const tool = createIpTool(context);
const [address, carrier] = [createRealAddress(tool), createRealCarrier(tool)];
const gate = createRealGate(context, { answerTimeoutMs: 5000 });

await until("a carrier on a bond's VLAN", async () => (await carrier.inspect(DEVICE)) === "up");
await until("a neighbour", () => succeeds("ping -n -c 1 -W 1 10.9.0.2"));
await gate.load([VIP]);
await address.add(VIP, 600);
equal((await address.inspect(VIP)).present, true);
equal(announced(), "held 1");
equal(isAnswered(), false);
const leaseEndUs = monotonicNowUs() + 300_000_000;
await gate.renew({ addresses: [VIP.address], leaseEndUs, permitUs: 5_000_000 });
await until("an answer behind an open gate alone", isAnswered);
equal(announced(), "ok 1");
run("ip -n far link set port0 down");
await until("an answer when one card is out", isAnswered);
equal(await carrier.inspect(DEVICE), "up");
run("ip -n far link set port1 down");
await until("no carrier when both are", async () => (await carrier.inspect(DEVICE)) === "down");
run(`${VLAN_ON_BRIDGE}\nip -n far link set port0 up`);
await until("a carrier on a bridge's VLAN", async () => (await carrier.inspect("vmbr0.10")) === "up");
run("ip -n far link set port0 down");
await until("none beside a guest alone", async () => (await carrier.inspect("vmbr0.10")) === "down");
run("ip link delete guest0; ip link delete vmbr0");
await Promise.all([gate.close(), tool.close()]);
