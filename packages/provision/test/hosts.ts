import type { HostFacts, HostInterface } from "../src/plan/inspect/facts.ts";
import { evaluateSpec, DEFAULT_CLUSTER_PORTS, type ClusterSpec } from "../src/index.ts";

export const ADDRESS = "10.0.0.50";

export const SPEC: ClusterSpec = {
  hosts: ["a", "b", "c"].map((name) => ({ name, isVoter: false })),
  address: ADDRESS,
  prefixLength: null,
  service: "vmmgr.service",
  ports: [1500],
  clusterPorts: DEFAULT_CLUSTER_PORTS,
  clusterName: "quorate",
  tokenMs: null,
  rings: null,
  file: null,
};

const UNIT = { isThere: true, isActive: false, isEnabled: false };

/** A network card with a static address, unless `part` says otherwise. */
export function interfaceOf(
  name: string,
  own: string | null,
  part: Partial<HostInterface> = {},
): HostInterface {
  const [address = "", length] = own?.split("/") ?? [];
  const addresses = own === null ? [] : [{ address, prefixLength: Number(length), kind: "static" as const }];
  return {
    name,
    kind: "plain",
    lower: [],
    mtu: 1500,
    isUp: true,
    hasCarrier: true,
    mac: "",
    addresses,
    ...part,
  };
}

/** A freshly installed Debian host. `number` is the last octet of its address. */
export function stockHost(number: number): HostFacts {
  return {
    hostName: `host-${number}`,
    bootId: `boot-${number}`,
    system: { family: "debian", name: "Debian GNU/Linux 12 (bookworm)" },
    architecture: "amd64",
    packageFormat: "deb",
    glibcMinor: 36,
    missing: [],
    firewall: null,
    defaultDevice: "vmbr0",
    clockAheadMs: 0,
    interfaces: [
      {
        ...interfaceOf("vmbr0", `10.0.0.${number}/24`, { kind: "bridge", lower: ["eth0"] }),
        mac: `02:00:00:00:00:0${number}`,
      },
      interfaceOf("eth0", null),
    ],
    listeners: [],
    units: { quorate: { ...UNIT, isThere: false }, vmmgr: UNIT },
    freeKb: { "/usr": 10_000_000, "/var/tmp": 10_000_000, "/etc": 10_000_000, "/var/lib": 10_000_000 },
    version: null,
    packages: { before: null, next: null },
    featuresBefore: [],
    oldPrograms: [],
    machines: [],
    drbdModule: null,
    lacksMapper: false,
    stpBridges: [],
    keys: null,
    clusterMark: null,
    hostKeys: [],
    certificates: "",
    consoleCertificate: "",
    secrets: [],
    nodeEnv: null,
    memory: { kind: "none", node: null, document: null, ref: null },
    nodeIds: [],
    file: null,
    hostsFile: "",
    sshNames: {},
    claim: null,
    status: null,
  };
}

export function stockHosts(names: readonly string[] = ["a", "b", "c"]): Map<string, HostFacts> {
  return new Map(names.map((name, index) => [name, stockHost(index + 1)]));
}

/** Gives each of the named hosts a further interface. `#` in the address stands for the host's number. */
export function withInterface(
  hosts: ReadonlyMap<string, HostFacts>,
  [device, own, part]: Parameters<typeof interfaceOf>,
  names: readonly string[] = [...hosts.keys()],
): Map<string, HostFacts> {
  return new Map(
    [...hosts].map(([name, facts]) => {
      const added = interfaceOf(device, own?.replace("#", facts.hostName.replace("host-", "")) ?? null, part);
      return [name, names.includes(name) ? { ...facts, interfaces: [...facts.interfaces, added] } : facts];
    }),
  );
}

/** Returns the hosts after `quorate up` has given their running cluster these further rings. */
export function withRings(
  hosts: ReadonlyMap<string, HostFacts>,
  rings: readonly string[],
): Map<string, HostFacts> {
  const { cluster } = evaluateSpec({ ...SPEC, rings }, hosts);
  if (cluster === null) throw new Error("the rings are refused");
  const { document } = cluster;
  return new Map(
    [...hosts].map(([name, facts]) => [
      name,
      { ...facts, file: document, memory: { ...facts.memory, document } },
    ]),
  );
}

/** Returns a placeholder key. It is never used for cryptography. */
export function keyOf(text: string): string {
  return `Ag${text.padEnd(42, "_")}`;
}

/** Returns the hosts of the running test cluster. All have joined, and the first is master. */
export function runningHosts(names: readonly string[] = ["a", "b", "c"]): Map<string, HostFacts> {
  const spec = { ...SPEC, hosts: names.map((name) => ({ name, isVoter: false })) };
  const hosts = [...stockHosts(names)].map(([name, facts], index): [string, HostFacts] => {
    return [name, { ...facts, hostKeys: [{ node: index + 1, key: keyOf(name) }] }];
  });
  const { cluster } = evaluateSpec(spec, new Map(hosts));
  if (cluster === null) throw new Error("nothing stands against it");
  const members = cluster.members.map(({ node }) => node);
  return new Map(
    cluster.members.map(({ host, node }) => {
      const facts = stockHost(node);
      const running: HostFacts = {
        ...facts,
        version: "1.1.0",
        keys: "keys",
        clusterMark: "mark",
        hostKeys: [{ node, key: keyOf(host) }],
        nodeEnv: node,
        file: cluster.document,
        nodeIds: members,
        memory: {
          kind: "used",
          node,
          document: cluster.document,
          ref: { term: 1, version: 1, digest: "a".repeat(64) },
        },
        units: { ...facts.units, quorate: { isThere: true, isActive: true, isEnabled: true } },
        status: {
          summary: "",
          cluster: cluster.config.clusterName,
          node,
          leader: 1,
          members,
          holdsAddress: node === 1,
          service: node === 1 ? "ready" : "stopped",
          heard: [],
          degraded: [],
        },
      };
      return [host, running];
    }),
  );
}

/** Makes the host's status report an unprotected VM on that node. */
export function withUnprotected(facts: HostFacts, node: number): HostFacts {
  const degraded = [{ code: "unprotected", message: "Unprotected: web.", remedy: null, node }];
  return { ...facts, status: facts.status && { ...facts.status, degraded } };
}
