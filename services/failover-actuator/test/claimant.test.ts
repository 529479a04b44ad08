import type { ClusterConfig } from "@quorate/contracts";
import { expect, it } from "vitest";
import { claimantOf, type Interface, neighboursIn, ownInterfaces } from "../src/claimant.ts";

const CLAIM = { address: "10.0.0.50", mac: "02:00:00:00:03:01" };
const nodes = [2, 3].map((id) => ({
  id,
  addresses: [`10.0.0.${id}`, `10.1.0.${id}`],
})) as unknown as ClusterConfig["nodes"];
const ARP = `IP address       HW type     Flags       HW address            Mask     Device
10.0.0.9         0x1         0x0         00:00:00:00:00:00     *        eth0
10.1.0.3         0x1         0x2         02:00:00:00:03:01     *        eth1
`;

const claimant = (hosts: [number, Interface[] | null][], table = "") =>
  claimantOf(CLAIM, nodes, { hosts: new Map(hosts), neighbours: neighboursIn(table) });

it("finds the host that has an interface with that MAC, including this host", () => {
  const interfaces = [
    { name: "eth0", mac: "02:00:00:00:03:00" },
    { name: "eth1", mac: CLAIM.mac },
    { name: "vmbr1", mac: CLAIM.mac },
  ];
  expect(
    claimant([
      [2, []],
      [3, interfaces],
    ]),
  ).toMatchObject({
    code: "CLAIMANT_KNOWN",
    facts: { ...CLAIM, node: 3, device: "eth1, vmbr1" },
  });
});

it("finds a host that does not answer by its entry in the ARP table", () => {
  expect(
    claimant(
      [
        [2, []],
        [3, null],
      ],
      ARP,
    ).facts,
  ).toMatchObject({ node: 3 });
});

it("otherwise reports a foreign computer, and names the hosts that did not answer", () => {
  expect(
    claimant([
      [2, []],
      [3, []],
    ]).facts,
  ).toMatchObject({ node: null, unasked: null });
  expect(
    claimant([
      [2, []],
      [3, null],
    ]).facts,
  ).toMatchObject({ node: null, unasked: "3" });
  const stranger = ARP.replace("10.1.0.3", "10.1.0.7");
  expect(
    claimant(
      [
        [2, []],
        [3, []],
      ],
      stranger,
    ).facts,
  ).toMatchObject({ node: null });
});

it("lists this host's interfaces except the loopback", () => {
  for (const { mac } of ownInterfaces()) expect(mac).toMatch(/^(?!00:00:00:00:00:00)[\da-f:]{17}$/);
});
