import { execFileSync } from "node:child_process";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { createBridgeFilter } from "../src/bridge-filter/bridge-filter.ts";
import { VethPair } from "./namespaces.ts";

const SETTING = "/proc/sys/net/bridge/bridge-nf-call-iptables";
/** The forwarding rules that Docker 20.10 makes with its defaults. */
const DOCKER = `iptables -P FORWARD DROP; iptables -N DOCKER-USER; iptables -A DOCKER-USER -j RETURN
iptables -A FORWARD -j DOCKER-USER
iptables -A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
iptables -A FORWARD -i docker0 ! -o docker0 -j ACCEPT; iptables -A FORWARD -i docker0 -o docker0 -j ACCEPT`;
const nft = (policy: string, rules: string) =>
  `nft 'table inet own { chain other { accept; }; chain through { type filter hook forward priority 0; policy ${policy}; ${rules} }; }'`;

/** Counts the test's datagrams where they arrive. */
const COUNTER = "table ip seen { chain in { type filter hook input priority 0; udp dport 9 counter; }; }";

describe("a packet filter beside a bridge, on the real kernel", () => {
  let cable: VethPair;
  let guest: VethPair;
  const typed = (script: string) => cable.inHost("sh", "-ec", `PATH=$PATH:/usr/sbin; ${script}`);

  beforeAll(() => {
    [cable, guest] = [new VethPair(), new VethPair()];
    execFileSync("ip", [
      "-n",
      guest.host,
      "link",
      "set",
      "net0",
      "down",
      "name",
      "tap0",
      "netns",
      cable.host,
    ]);
    typed(`ip link add vmbr0 type bridge; ip link set vmbr0 up
      ip link set net0 master vmbr0; ip link set tap0 master vmbr0 up`);
    cable.inPeer("ip", "address", "add", "10.9.0.1/24", "dev", "net0");
    guest.inPeer("ip", "address", "add", "10.9.0.2/24", "dev", "net0");
    cable.inPeer("ping", "-n", "-c", "1", "-w", "10", "10.9.0.2");
  });
  afterAll(() => {
    cable.remove();
    guest.remove();
  });

  /** Whether a UDP datagram gets from one port of the bridge to the other. */
  function passes(): boolean {
    guest.inPeer("nft", `flush ruleset; ${COUNTER}`);
    cable.inPeer("bash", "--norc", "-c", "echo > /dev/udp/10.9.0.2/9");
    return guest.inPeer("nft", "list", "ruleset").includes("packets 1 ");
  }

  const CASES: [name: string, rules: string, chain: string | null][] = [
    ["no rules", "true", null],
    ["Docker's defaults", DOCKER, "ip filter FORWARD"],
    ["Docker, and bridged traffic bypasses it", `${DOCKER}; echo 0 > ${SETTING}`, null],
    [
      "Docker, and a rule for the bridge",
      `${DOCKER}; iptables -I DOCKER-USER -i vmbr+ -o vmbr0 -j ACCEPT`,
      null,
    ],
    [
      "Docker, and a rule for another bridge",
      `${DOCKER}; iptables -I DOCKER-USER -i vmbr1 -j ACCEPT`,
      "ip filter FORWARD",
    ],
    [
      "Docker, and libvirt's advice",
      `${DOCKER}; iptables -I FORWARD -m physdev --physdev-is-bridged -j ACCEPT`,
      null,
    ],
    [
      "established connections and ping only",
      `iptables -A FORWARD -m conntrack --ctstate ESTABLISHED -j ACCEPT
       iptables -A FORWARD -p icmp --icmp-type echo-request -j ACCEPT; iptables -A FORWARD -j REJECT`,
      "ip filter FORWARD",
    ],
    ["nftables with a drop policy", nft("drop", "ct state established,related accept;"), "inet own through"],
    ["a rule for one VM", nft("drop", "ip daddr 10.9.0.2 jump other;"), null],
    ["a drop of another VM", nft("accept", "ip daddr 10.9.0.3 drop;"), null],
    ["a drop of all but another bridge", nft("accept", 'iifname != "vmbr1" drop;'), "inet own through"],
    ["a return before the drop", nft("accept", "udp dport 9 return; drop;"), null],
    [
      "iptables with a comment, a goto and a drop of all but one VM",
      `iptables -N out; iptables -A out ! -d 10.9.0.2 -j DROP; iptables -A out -j ACCEPT; iptables -P FORWARD DROP
       iptables -A FORWARD ! -i docker0 -m comment --comment 'not -j DROP' -g out`,
      null,
    ],
  ];
  const LEGACY = CASES.filter(([, rules]) => rules.includes("iptables ")).map(
    ([name, rules, chain]): (typeof CASES)[number] => [
      `iptables-legacy: ${name}`,
      rules.replaceAll("iptables ", "iptables-legacy "),
      chain && "FORWARD of iptables-legacy",
    ],
  );

  it.each([...CASES, ...LEGACY])("%s", async (_name, rules, chain) => {
    typed("iptables-legacy -P FORWARD ACCEPT; iptables-legacy -F; iptables-legacy -X");
    typed(`nft flush ruleset; echo 1 > ${SETTING}; ${rules}`);
    const drops = await createBridgeFilter(cable.context)(["vmbr0", "net0", "missing"]);
    expect({ drops, passes: passes() }).toEqual({
      drops: chain === null ? [] : [{ bridges: ["vmbr0"], chain }],
      passes: chain === null,
    });
  });
});
