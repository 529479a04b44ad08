import type { ClusterConfig, WitnessConfig } from "@quorate/contracts";
import type { ConfDocument } from "../syntax/document.ts";
import { sectionsNamed } from "../syntax/document.ts";
import { insertSection, sectionRemoval, spliced } from "./edit.ts";

/** Replaces the `witness` section, or removes it with null. The rest of the file is unchanged. */
export function setWitness(document: ConfDocument, witness: WitnessConfig | null): ConfDocument {
  const before = sectionsNamed(document.root, "witness").map((section) => sectionRemoval(document, section));
  const cleared = spliced(document, before);
  return witness === null
    ? cleared
    : spliced(cleared, [insertSection(cleared, cleared.root, ["witness"], keysOf(witness))]);
}

function keysOf({ id, address, port, key }: WitnessConfig): [string, string][] {
  return [
    ["address", address],
    ["port", String(port)],
    ["nodeid", String(id)],
    ["host_key", key],
  ];
}

/**
 * Returns the reduced configuration that is sent to a witness: the voters, their keys and the token. It is an ordinary
 * configuration file, so the usual parser reads it, but it has no cluster addresses, services, VMs or secrets.
 */
export function witnessText(config: ClusterConfig): string {
  const { clusterName, configVersion, tokenMs, totalVotes, nodes, witness } = config;
  if (witness === undefined) return "";
  const section = (name: string, keys: readonly (readonly [string, string])[]) =>
    [`${name} {`, ...keys.map(([key, value]) => `${key}: ${value}`), "}"].join("\n");
  const listed = nodes.map(({ id, addresses, prio, votes, keys }) =>
    section("node", [
      ["nodeid", String(id)],
      ["ring0_addr", addresses[0] ?? ""],
      ["prio", String(prio)],
      ["quorum_votes", String(votes)],
      ...(keys === undefined ? [] : [["host_key", keys.join(" ")] as const]),
    ]),
  );
  return [
    section("totem", [
      ["version", "2"],
      ["cluster_name", clusterName],
      ["config_version", String(configVersion)],
      ["transport", "udpu"],
      ["token", String(tokenMs)],
    ]),
    section("quorum", [["expected_votes", String(totalVotes)]]),
    `nodelist {\n${listed.join("\n")}\n}`,
    section("witness", keysOf(witness)),
    "",
  ].join("\n");
}
