import { localDirectoryOf } from "../definition/libvirt-volumes.ts";
import type { Requirement, Verdict } from "../offers/types.ts";
import type { FileSpace } from "../storage/space-probe.ts";
import type { HostResources } from "./host-resources.ts";

/** The libvirt objects of a fake host. */
export class FakeResources implements HostResources {
  /** The XML of each object, by name. */
  readonly networks = new Map<string, string>();
  readonly pools = new Map<string, string>();
  /** The names of the requirements that the host lacks, and of those that it cannot check. It meets all others. */
  readonly missing = new Set<string>();
  readonly unknown = new Set<string>();
  /** libvirt rejects the definitions that contain one of these. */
  readonly invalid = new Set<string>();
  /** The processor features of each `<cpu>`, and of the host under the empty text. */
  readonly cpus = new Map<string, string>();
  full: string | null = null;
  /** Why the host refuses to start an empty domain. */
  refusal: string | null = null;

  async network(name: string): Promise<string | null> {
    return this.networks.get(name) ?? null;
  }

  async pool(name: string): Promise<string | null> {
    return this.pools.get(name) ?? null;
  }

  async poolDirectories(): Promise<string[]> {
    return [...this.pools.values()].flatMap((xml) => localDirectoryOf(xml) ?? []);
  }

  async volumePath(): Promise<string | null> {
    return null;
  }

  async check(requirements: ReadonlyMap<string, Requirement>): Promise<Map<string, Verdict>> {
    const known = [...requirements].filter(([, { name }]) => !this.unknown.has(name));
    return new Map(
      known.map(([key, { kind, name }]) => [
        key,
        this.missing.has(name)
          ? { has: false, what: `the ${kind} ${name}`, remedy: "Create it." }
          : { has: true },
      ]),
    );
  }

  async rejection(stored: string): Promise<string | null> {
    return this.invalid.values().find((text) => stored.includes(text)) ?? null;
  }

  async guestFlags(cpu = ""): Promise<string | null> {
    return this.cpus.get(cpu) ?? null;
  }

  async fullDirectory(): Promise<string | null> {
    return this.full;
  }

  async memoryUse(): Promise<null> {
    return null;
  }

  async spaceOf(): Promise<Map<string, FileSpace>> {
    return new Map();
  }

  async testStart(): Promise<string | null> {
    return this.refusal;
  }

  async pacemakerVms(): Promise<string[]> {
    return [];
  }

  async changeStamp(): Promise<string> {
    return [...this.missing, "", ...this.unknown].join();
  }
}
