// Writes the software bill of materials, in CycloneDX 1.6. The same contents give the same text.
import { createHash } from "node:crypto";
import { type Component, flatten, purl } from "./component.ts";
import type { Release } from "./release.ts";

/** `hashes` has the SHA-256 of each component that is a program, as it is installed. */
export function sbom(
  { version, epoch }: Release,
  components: readonly Component[],
  hashes: ReadonlyMap<Component, string>,
): string {
  const own = purl("generic", "quorate", version);
  // Scanners differ in how they treat nested components, so the list is flat. Node may have the same library as a bundle.
  const all = [...new Map(flatten(components).map((component) => [component.purl, component])).values()];
  const references = (parts: readonly Component[]) => parts.map((part) => part.purl);
  const contents = {
    metadata: {
      timestamp: new Date(epoch * 1000).toISOString(),
      component: { type: "application", "bom-ref": own, name: "quorate", version, purl: own },
    },
    components: all.map((component) => entry(component, hashes.get(component))),
    dependencies: [
      { ref: own, dependsOn: references(components) },
      ...all.flatMap(({ purl: ref, parts }) => (parts ? [{ ref, dependsOn: references(parts) }] : [])),
    ],
  };
  const head = { bomFormat: "CycloneDX", specVersion: "1.6", serialNumber: serialOf(contents), version: 1 };
  return `${JSON.stringify({ ...head, ...contents }, null, 2)}\n`;
}

function entry(component: Component, hash: string | undefined): object {
  const { name, version, cpe, licence, properties } = component;
  return {
    type: hash === undefined ? "library" : "application",
    "bom-ref": component.purl,
    name,
    version,
    purl: component.purl,
    cpe,
    hashes: hash && [{ alg: "SHA-256", content: hash }],
    licenses: licence && [{ expression: licence }],
    properties:
      properties && Object.entries(properties).map(([key, value]) => ({ name: `quorate:${key}`, value })),
  };
}

/** A UUID of version 8, which RFC 9562 provides for one that is derived from a SHA-256. */
function serialOf(contents: object): string {
  const hex = createHash("sha256").update(JSON.stringify(contents)).digest("hex");
  return hex.replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/, "urn:uuid:$1-$2-8$3-8$4-$5");
}
