import { readClusterConfig } from "@quorate/corosync-conf";
import { describe, expect, it } from "vitest";
import { planChange } from "../src/index.ts";
import { interfaceOf, runningHosts, stockHost } from "./hosts.ts";

/** Adds a host with these interfaces to a cluster in which nodes 2 and 3 also have ring 1 and ring 2. */
function joined(...interfaces: ReturnType<typeof interfaceOf>[]) {
  const hosts = runningHosts();
  for (const { memory } of hosts.values())
    memory.document =
      memory.document?.replaceAll(
        /ring0_addr: 10.0.0.([23])/g,
        "$&\nring1_addr: 10.1.0.$1\nring2_addr: 10.2.0.$1",
      ) ?? null;
  hosts.set("d", { ...stockHost(4), interfaces });
  const { steps, findings } = planChange({ join: { name: "d", prio: null }, leave: null }, hosts);
  const read = readClusterConfig(
    steps?.find((step) => step.kind === "equip")?.document ?? "",
    "cluster.conf",
  );
  return { addresses: read.ok ? read.config.nodes[3]?.addresses : null, findings };
}

describe("a host that joins a cluster with several rings", () => {
  const [zero, one, two] = [
    interfaceOf("vmbr0", "10.0.0.4/24"),
    interfaceOf("eth1", "10.1.0.4/24"),
    interfaceOf("eth2", "10.2.0.4/24"),
  ];

  it("gets each ring on which any node is", () => {
    expect(joined(two, one, zero)).toEqual({ addresses: ["10.0.0.4", "10.1.0.4", "10.2.0.4"], findings: [] });
  });

  it("gets no ring after the first that it lacks, and a note", () => {
    expect(joined(zero, two)).toMatchObject({
      addresses: ["10.0.0.4"],
      findings: [{ code: "ADDRESS_MISSING", host: "d", isFatal: false }],
    });
  });

  it("does not take a floating address for its own", () => {
    const addresses = [
      { address: "10.1.0.50", prefixLength: 24, kind: "floating" as const },
      ...one.addresses,
    ];
    expect(joined(zero, { ...one, addresses }).addresses).toEqual(["10.0.0.4", "10.1.0.4"]);
  });

  it("is refused without ring 0", () => {
    const { addresses, findings } = joined(one, two);
    expect(addresses).toBeNull();
    expect(findings).toContainEqual(expect.objectContaining({ code: "ADDRESS_MISSING", isFatal: true }));
  });
});
