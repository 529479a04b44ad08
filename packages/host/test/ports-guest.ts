/**
 * Runs in a VM with Debian's kernel, which has the Open vSwitch datapath and VLAN filtering that the test computer's
 * may lack. One end of a veth pair stands for a VM's tap, and the other for its guest. It prints one line for each
 * check that passed.
 */
import { deepEqual, equal, match } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { openVswitchBypass } from "../src/definition/open-vswitch.ts";
import { hostLinks } from "../src/tools/host-links.ts";
import { replugTaps } from "../src/hypervisor/replug.ts";
import { createRealVmGate, tapName } from "../src/index.ts";
import { monotonicNowUs } from "../src/tools/host-context.ts";

const TAP = tapName(1, 0);
const VM = { vm: "a", number: 1, nicCount: 1, hookedNics: [0] };
const context = { nowUs: monotonicNowUs };

function run(script: string): string {
  return execFileSync("sh", ["-ec", script], { encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
}

/** An emulated VM may exceed a tool's timeout. The failover-actuator retries in that case, and so does this test. */
async function retried<Result>(act: () => Promise<Result>, tries = 5): Promise<Result> {
  try {
    return await act();
  } catch (error) {
    if (tries === 1) throw error;
    return await retried(act, tries - 1);
  }
}

function see(what: string): void {
  process.stdout.write(`seen: ${what}\n`);
}

/** Whether a frame passes from the guest to the host's port in VLAN 7, and the other way. Neither needs an answer. */
function passes(): { out: boolean; in: boolean } {
  const received = (namespace: string, device: string) => {
    const [link] = JSON.parse(run(`ip ${namespace} -j -s link show ${device}`)) as [
      { stats64: { rx: { packets: number } } },
    ];
    return link.stats64.rx.packets;
  };
  const before = [received("", "seven"), received("-n guest", "card")] as const;
  run("nsenter --net=/run/netns/guest ping -n -c 1 -W 1 10.7.0.1 & ping -n -c 1 -W 1 10.7.0.2 || true; wait");
  return { out: received("", "seven") > before[0], in: received("-n guest", "card") > before[1] };
}

function createTap(): void {
  run(`ip link add ${TAP} type veth peer name card address 52:54:00:00:00:02 netns guest
    ip link set ${TAP} up; ip -n guest link set card up; ip -n guest addr add 10.7.0.2/24 dev card
    ip -n guest neigh add 10.7.0.1 lladdr 52:54:00:00:00:01 dev card`);
}

function createSwitch(): void {
  run(`ovs-vsctl add-br ovs0 -- add-port ovs0 seven tag=7 -- set Interface seven type=internal 'mac="52:54:00:00:00:01"'
    ip link set seven up; ip addr add 10.7.0.1/24 dev seven; ip neigh add 10.7.0.2 lladdr 52:54:00:00:00:02 dev seven`);
}

async function replug(bridge: string, settings: string): Promise<boolean> {
  const nic = `<interface type='bridge'><mac address='52:54:00:00:00:02'/><source bridge='${bridge}'/><target dev='${TAP}'/>`;
  const live = `<domain><uuid>1</uuid><devices>${nic}${settings}</interface></devices></domain>`;
  return await retried(async () => replugTaps(context, live, await hostLinks(context)));
}

const [OPEN, CLOSED] = [
  { out: true, in: true },
  { out: false, in: false },
];
const gate = createRealVmGate(context, { answerTimeoutMs: 10_000 });
const load = () =>
  retried(async () => {
    await gate.load([VM], []);
    deepEqual([...(await gate.hookPorts([VM]))], []);
  });
const open = async (forUs: number) => {
  const request = { open: [{ vm: "a", network: true, storage: true }], permitUs: 2_000_000 };
  await retried(async () =>
    equal((await gate.renew({ ...request, leaseEndUs: monotonicNowUs() + forUs })).outcome, "open"),
  );
};

run(`echo 1 > /proc/sys/net/ipv6/conf/default/disable_ipv6; ip link set lo up; ip netns add guest
  nsenter --net=/run/netns/guest sh -c 'echo 1 > /proc/sys/net/ipv6/conf/default/disable_ipv6'
  ovsdb-tool create /run/conf.db /vswitch.ovsschema
  ovsdb-server /run/conf.db --remote=punix:/run/db.sock --detach --pidfile -vconsole:err -vsyslog:off
  ovs-vsctl --no-wait init; ovs-vswitchd --detach --pidfile -vconsole:err -vsyslog:off`);
createTap();
createSwitch();
const port = "<virtualport type='openvswitch'/><vlan><tag id='7'/></vlan>";
equal(await replug("ovs0", port), true);
equal(await replug("ovs0", port), false);
deepEqual(passes(), OPEN);
see("an Open vSwitch port that is plugged in again, in its VLAN");

await retried(() => gate.load([{ ...VM, hookedNics: [] }], []));
deepEqual(passes(), OPEN);
await load();
deepEqual(passes(), CLOSED);
await open(300_000_000);
await load();
deepEqual(passes(), OPEN);
equal((await gate.closeGate(["a"])).outcome, "confirmed");
deepEqual(passes(), CLOSED);
see("no frame in either direction unless its gate is open");

await open(4_000_000);
await new Promise((resolve) => setTimeout(resolve, 4000));
deepEqual(passes(), CLOSED);
see("none after the lease has expired");

run(`ovs-vsctl del-port ${TAP}; ip link delete ${TAP}`);
createTap();
run(`ovs-vsctl add-port ovs0 ${TAP} tag=7`);
await load();
deepEqual(passes(), CLOSED);
await open(300_000_000);
deepEqual(passes(), OPEN);
see("the same for the tap of the VM's next start");

await retried(async () => equal(await openVswitchBypass(context, "ovs0"), null));
run("ovs-vsctl --no-wait set Open_vSwitch . other_config:hw-offload=true");
await retried(async () =>
  equal(await openVswitchBypass(context, "ovs0"), "Open vSwitch uses hardware offload"),
);
run(`ovs-vsctl --no-wait clear Open_vSwitch . other_config; ovs-vsctl del-port ${TAP}
  for file in /run/*.pid; do read -r pid < "$file"; kill "$pid"; done`);

function vlansOfTap(): string[] {
  const [found] = JSON.parse(run(`bridge -j vlan show dev ${TAP}`)) as [
    { vlans: { vlan: number; flags?: string[] }[] },
  ];
  return found.vlans.map(({ vlan, flags = [] }) => [vlan, ...flags].join(" "));
}

run("ip link add vmbr0 up type bridge vlan_filtering 1");
await replug("vmbr0", "<vlan><tag id='7'/></vlan><port isolated='yes'/>");
deepEqual(vlansOfTap(), ["7 PVID Egress Untagged"]);
match(run(`ip -d link show ${TAP}`), /,UP,.*isolated on/s);
run("ip link delete vmbr0; ip link add vmbr0 up type bridge vlan_filtering 1");
await replug("vmbr0", "<vlan trunk='yes'><tag id='7'/><tag id='9' nativeMode='untagged'/></vlan>");
deepEqual(vlansOfTap(), ["7", "9 PVID Egress Untagged"]);
see("a Linux bridge's port that is plugged in again, with its VLANs and its isolation");

await gate.close();
