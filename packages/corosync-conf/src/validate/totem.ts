import type { ClusterConfig, Ring } from "@quorate/contracts";
import { parseAddress } from "@quorate/contracts/addresses";
import type { Position } from "../diagnostic.ts";
import type { ConfSection } from "../syntax/document.ts";
import { sectionsNamed } from "../syntax/document.ts";
import type { Findings } from "./findings.ts";
import type { LocatedNode } from "./nodes.ts";
import { interfaceSections, linksOf } from "../members.ts";
import { outlivesRestart, RESTART_MS, TOKEN_RESTART_MS } from "../timing.ts";
import { TypedSection } from "./typed-section.ts";

type Transport = ClusterConfig["transport"];

export interface Totem {
  readonly clusterName: string;
  readonly configVersion: number;
  readonly tokenMs: number;
  readonly transport: Transport;
  readonly interfaces: ReadonlyMap<number, TypedSection>;
}

const NOWHERE: Position = { line: 1, column: 1 };
const LONG_TOKEN_MS = 10_000;

/** Reads the `totem` sections: the cluster's name, the token and the heartbeat transport. */
export function readTotem(root: ConfSection, findings: Findings): Totem {
  const typed = new TypedSection("totem", sectionsNamed(root, "totem"), findings, NOWHERE);
  const interfaces = readInterfaces(root, findings);
  const tokenMs = typed.integerOrDefault("token");
  if (tokenMs.position !== undefined) checkToken(tokenMs.value, tokenMs.position, findings);
  return {
    clusterName: typed.stringOrDefault("cluster_name").value,
    configVersion: typed.integerOrDefault("config_version").value,
    tokenMs: tokenMs.value,
    transport: readTransport(typed, interfaces, findings),
    interfaces,
  };
}

function checkToken(tokenMs: number, position: Position, findings: Findings): void {
  if (!outlivesRestart(tokenMs)) {
    const what = `with "token" ${tokenMs} ms a crash of one of Quorate's processes may cause a failover`;
    findings.note(
      position,
      what,
      `a restart takes up to ${RESTART_MS} ms on a slow host; use ${TOKEN_RESTART_MS} ms or more to avoid that`,
    );
  }
  if (tokenMs <= LONG_TOKEN_MS) return;
  const seconds = Math.round(tokenMs * 1.3) / 1000;
  findings.warning(
    position,
    `with "token" ${tokenMs} ms the address may be away for ${seconds} s`,
    "use 1000 unless the network needs more time",
  );
}

function readInterfaces(root: ConfSection, findings: Findings): Map<number, TypedSection> {
  const interfaces = new Map<number, TypedSection>();
  for (const section of interfaceSections(root)) {
    const typed = new TypedSection("totem.interface", [section], findings, section);
    for (const member of sectionsNamed(section, "member")) {
      const memberTyped = new TypedSection("totem.interface.member", [member], findings, member);
      if (!memberTyped.isWritten("memberaddr")) {
        findings.error(
          member,
          "the member has no memberaddr",
          "add memberaddr: with its address, or delete the section",
        );
      }
    }
    const ring = typed.integerOrDefault("linknumber");
    const earlier = interfaces.get(ring.value);
    if (earlier === undefined) interfaces.set(ring.value, typed);
    else {
      const what = `ring ${ring.value} already has an interface section, in line ${earlier.position.line}`;
      findings.error(
        ring.position ?? section,
        what,
        "give each interface section its own ringnumber (or linknumber)",
      );
    }
  }
  return interfaces;
}

/** The `transport` key decides. Without it, an `mcastaddr` selects multicast. */
function readTransport(
  totem: TypedSection,
  interfaces: ReadonlyMap<number, TypedSection>,
  findings: Findings,
): Transport {
  const multicast = [...interfaces.values()].filter((section) => section.isWritten("mcastaddr"));
  const given = totem.string("transport")?.value;
  if (given !== "udp" && given !== "udpu" && given !== "knet") {
    for (const section of multicast) {
      const what =
        "heartbeats go to this address, by multicast, as with corosync 1 and 2; corosync 3 takes knet";
      findings.note(section.positionOf("mcastaddr"), what, "write transport: udpu in totem for unicast");
    }
    return multicast.length > 0 ? "udp" : "udpu";
  }
  if (given === "udp") return given;
  for (const section of multicast) {
    findings.note(
      section.positionOf("mcastaddr"),
      `"mcastaddr" has no effect with transport: ${given}`,
      "heartbeats go to each node by unicast",
    );
  }
  return given;
}

/** Returns one ring for each link number that the nodes use, with the settings from its `interface` section. */
export function readRings(
  root: ConfSection,
  totem: Totem,
  nodes: readonly LocatedNode[],
  findings: Findings,
): Ring[] {
  const links = linksOf(root);
  for (const [link, section] of totem.interfaces) {
    if (links.includes(link)) continue;
    findings.warning(
      section.position,
      `no node has a ring${link}_addr, so ring ${link} has no effect`,
      `add ring${link}_addr to the nodes, or delete this section`,
    );
  }
  return links.map((link, ring) => {
    if (link !== ring) {
      const position = nodes[0]?.addressPositions[ring] ?? NOWHERE;
      const what = `the ring of ring${link}_addr is called ring ${ring}`;
      findings.note(position, what, "rings are counted without gaps in `quorate status` and in events");
    }
    const family = nodes.some(({ config }) => config.addresses[ring]?.includes(":")) ? 6 : 4;
    return readRing(totem, { link, ring, family }, findings);
  });
}

function readRing(
  totem: Totem,
  { link, ring, family }: { link: number; ring: number; family: 4 | 6 },
  findings: Findings,
): Ring {
  const section = totem.interfaces.get(link) ?? new TypedSection("totem.interface", [], findings, NOWHERE);
  for (const key of ["bindnetaddr", "mcastaddr"]) {
    const given = section.string(key);
    if (given === undefined || parseAddress(given.value)?.family === family) continue;
    const what = `"${key}" is not an IPv${family} address, but ring${link}_addr of the nodes is`;
    findings.error(section.positionOf(key), what, `write an IPv${family} address`);
  }
  const bindnetaddr = section.string("bindnetaddr")?.value;
  const mcastaddr = section.string("mcastaddr")?.value ?? derivedMulticast(totem.clusterName, ring, family);
  return {
    ring,
    ...(bindnetaddr === undefined ? {} : { bindnetaddr }),
    ...(totem.transport === "udp" ? { mcastaddr } : {}),
    mcastport: section.integerOrDefault("mcastport").value,
    ttl: section.integerOrDefault("ttl").value,
  };
}

/** Derives the default multicast address as corosync does: a 16-bit checksum of the cluster name, plus the ring. */
export function derivedMulticast(clusterName: string, ring: number, family: 4 | 6): string {
  let sum = 0;
  for (const byte of new TextEncoder().encode(clusterName)) sum = (sum * 2 + byte) & 0xffff;
  const id = (sum + ring) & 0xffff;
  return family === 4 ? `239.192.${id >> 8}.${id % 0xff}` : `ff15::${id.toString(16)}`;
}
