import { type WitnessConfig, WITNESS_RING } from "@quorate/contracts";
import type { ConfSection } from "../syntax/document.ts";
import { sectionsNamed } from "../syntax/document.ts";
import type { Findings } from "./findings.ts";
import type { LocatedNode } from "./nodes.ts";
import { linksOf } from "../members.ts";
import { TypedSection } from "./typed-section.ts";

/** Reads the `witness` section. Returns undefined if it is missing or incomplete. */
export function readWitness(
  root: ConfSection,
  nodes: readonly LocatedNode[],
  findings: Findings,
): WitnessConfig | undefined {
  const sections = sectionsNamed(root, "witness");
  const [section] = sections;
  if (section === undefined) return undefined;
  const typed = new TypedSection("witness", sections, findings, root);
  for (const key of ["address", "nodeid", "host_key"]) {
    if (typed.isWritten(key)) continue;
    findings.error(
      section,
      `the witness has no ${key}`,
      "delete the section, and add one: quorate witness add",
    );
  }
  const [id, address, key] = [typed.integer("nodeid"), typed.string("address"), typed.string("host_key")];
  if (id === undefined || address === undefined || key === undefined) return undefined;
  const namesake = nodes.find(({ config }) => config.id === id.value);
  if (namesake !== undefined) {
    const what = `nodeid ${id.value} of the witness is already in line ${namesake.position.line}`;
    findings.error(typed.positionOf("nodeid"), what, "give it its own number");
  }
  if (linksOf(root).length > WITNESS_RING)
    findings.error(section, "all eight rings are in use, and the witness needs one", "remove one ring");
  return { id: id.value, address: address.value, port: typed.integerOrDefault("port").value, key: key.value };
}
