import { expect, it } from "vitest";
import { allAddresses } from "../src/index.ts";
import { parseAddresses } from "../src/host-addresses.ts";

it("lists the addresses of an interface without carrier", () => {
  const printed = [
    {
      ifname: "eth1",
      flags: ["NO-CARRIER", "BROADCAST", "MULTICAST", "UP"],
      operstate: "DOWN",
      addr_info: [
        { family: "inet", local: "172.31.223.46", prefixlen: 24, scope: "global", label: "eth1" },
        { family: "inet6", local: "fd51:223::46", prefixlen: 64, scope: "global", tentative: true },
      ],
    },
    // Some versions print an empty object for what a filter left out.
    { ifname: "eth2" },
  ];
  expect(parseAddresses(JSON.stringify(printed))).toEqual([
    { interfaceName: "eth1", family: 4, address: "172.31.223.46", prefixLength: 24 },
    { interfaceName: "eth1", family: 6, address: "fd51:223::46", prefixLength: 64 },
  ]);
});

it("parses the output of the real `ip`", async () => {
  const loopback = { interfaceName: "lo", family: 4, address: "127.0.0.1", prefixLength: 8 };
  expect(await allAddresses()).toContainEqual(loopback);
});
