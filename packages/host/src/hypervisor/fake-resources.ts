import type { HostResources } from "./host-resources.ts";

/** The libvirt objects of a host that does not exist. */
export class FakeResources implements HostResources {
  /** Their XML, by name. */
  readonly networks = new Map<string, string>();
  readonly pools = new Map<string, string>();

  async network(name: string): Promise<string | null> {
    return this.networks.get(name) ?? null;
  }

  async pool(name: string): Promise<string | null> {
    return this.pools.get(name) ?? null;
  }

  async volumePath(): Promise<string | null> {
    return null;
  }
}
