/** Third-party software in a package or in the image. The SBOM and the notices are both written from these. */
export interface Component {
  name: string;
  version: string;
  /** The package URL, by which scanners look up vulnerabilities. */
  purl: string;
  /** The name in the NVD, for software that no package registry has. */
  cpe?: string;
  /** An SPDX expression. */
  licence?: string;
  /** The copyright notices and licence texts. Node's notice includes those of its libraries. */
  notice?: string;
  /** Facts that CycloneDX has no field for. */
  properties?: Record<string, string>;
  /** The libraries that are built into it. */
  parts?: readonly Component[];
}

/** A component that is a file of its own. */
export interface Program extends Component {
  /** Where the file is on the build computer. */
  file: string;
}

export function purl(type: "npm" | "golang" | "generic", name: string, version: string): string {
  return `pkg:${type}/${name.split("/").map(encodeURIComponent).join("/")}@${encodeURIComponent(version)}`;
}

/** Lists the components and all their parts. */
export function flatten(components: readonly Component[]): Component[] {
  return components.flatMap((component) => [component, ...flatten(component.parts ?? [])]);
}
