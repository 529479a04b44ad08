/**
 * The private network between the VMs' NFS clients and the host. Each client has a network namespace, whose only interface
 * is a port of one bridge. The VM gate filters that port, and the host masquerades what passes.
 */
export const BRIDGE = "quorate-nfs";
export const TABLE = "ip quorate_nfs";
/** The addresses are link-local and never leave the host. The range avoids those of cloud metadata services and BMCs. */
export const SUBNET = "169.254.224.0/20";
const PREFIX_LENGTH = 20;
const SLOTS = { first: 2, last: 2 ** (32 - PREFIX_LENGTH) - 2 };

/** An interface on the bridge. */
export interface Station {
  readonly address: string;
  readonly cidr: string;
  readonly mac: string;
}

export function stationAt(slot: number): Station {
  const bytes = [169, 254, 224 + (slot >> 8), slot & 0xff];
  const mac = [0x02, 0x71, ...bytes].map((byte) => byte.toString(16).padStart(2, "0")).join(":");
  return { address: bytes.join("."), cidr: `${bytes.join(".")}/${PREFIX_LENGTH}`, mac };
}

export const GATEWAY = stationAt(1);

/**
 * Returns the first free slot from `start` on, or null if there is none. A random start rarely reuses an address that the
 * connection tracker still knows.
 */
export function freeSlot(used: readonly number[], start: number): number | null {
  const count = SLOTS.last - SLOTS.first + 1;
  for (let step = 0; step < count; step += 1) {
    const slot = SLOTS.first + ((start + step) % count);
    if (!used.includes(slot)) return slot;
  }
  return null;
}

/**
 * Returns the script that writes the table. It runs as one transaction, and existing connections keep their translation.
 * The `restricted` interfaces forward only to the clients.
 */
export function renderTable(servers: readonly string[], restricted: readonly string[]): string {
  const toServer = `iifname "${BRIDGE}" ip daddr { ${servers.join(", ")} } meta l4proto tcp`;
  const chain = (hook: string, type: string, priority: number, rules: readonly string[]) => [
    `chain ${hook} {`,
    `type ${type} hook ${hook} priority ${priority}; policy accept;`,
    ...rules,
    "}",
  ];
  return [
    // This changes nothing, but fails if the gate's table is missing. Without translation no client reaches a server.
    "add chain bridge quorate_machines prerouting",
    `add table ${TABLE}`,
    `flush table ${TABLE}`,
    `table ${TABLE} {`,
    // A released client cannot close its connection, which would hold one of the few reserved ports for five days. A live
    // one is never silent for ten minutes: it renews its lease, or disconnects when idle.
    ...["ct timeout client {", "protocol tcp", "l3proto ip", "policy = { established: 600 }", "}"],
    ...chain("prerouting", "filter", -100, [`iifname "${BRIDGE}" meta l4proto tcp ct timeout set "client"`]),
    ...chain("input", "filter", 0, [`iifname "${BRIDGE}" drop`]),
    ...chain("forward", "filter", 0, [
      `${toServer} ct state new,established accept`,
      `iifname "${BRIDGE}" drop`,
      `oifname "${BRIDGE}" ct direction reply accept`,
      `oifname "${BRIDGE}" drop`,
      // The routing rules do the same, but a network manager may delete them. With br_netfilter, a bridge's own
      // traffic passes here too, with the bridge on both sides.
      ...restricted.map((device) => `iifname "${device}" oifname != "${device}" drop`),
    ]),
    ...chain("postrouting", "nat", 99, [`ip saddr ${SUBNET} ${toServer} masquerade`]),
    "}",
    "",
  ].join("\n");
}
