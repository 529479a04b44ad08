import { expect, it } from "vitest";
import { readInspection } from "../src/index.ts";

const link = (ifname: string, part: object = {}) => ({
  ifname,
  mtu: 1500,
  flags: ["UP"],
  link_type: "ether",
  addr_info: [],
  ...part,
});
const address = (local: string, prefixlen: number, part: object = {}) => ({
  local,
  prefixlen,
  scope: "global",
  ...part,
});

function interfacesOf(links: readonly object[], kinds = "") {
  const output = `\nM interfaces\n${JSON.stringify(links)}\nM interface-kinds\n${kinds}\nM end\n`;
  return readInspection(output, "M", 0)?.interfaces;
}

it("the inspection tells static addresses from dynamic and floating ones", () => {
  const addresses = [
    address("10.0.0.1", 24),
    address("10.0.0.50", 24, { secondary: true }),
    address("10.0.0.51", 32),
    address("10.1.0.1", 24, { dynamic: true }),
    address("fd00::50", 64, { deprecated: true }),
    address("fe80::1", 64, { scope: "link" }),
  ];
  const [read] = interfacesOf([link("eth0", { addr_info: addresses })]) ?? [];
  expect(read?.addresses.map(({ kind }) => kind)).toEqual([
    "static",
    "floating",
    "floating",
    "dynamic",
    "floating",
  ]);
});

it("the inspection finds what each interface is, and what it sends through", () => {
  const links = [
    link("eth0"),
    link("eth0.7", { link: "eth0", master: "br0" }),
    link("vnet0", { master: "br0" }),
    link("br0"),
    link("sit0", { link: null, link_type: "sit" }),
  ];
  expect(interfacesOf(links, "br0=bridge\nvnet0=tun")).toMatchObject([
    { kind: "plain", lower: [] },
    { kind: "plain", lower: ["eth0"] },
    { kind: "virtual", lower: [] },
    { kind: "bridge", lower: ["eth0.7", "vnet0"] },
    { kind: "virtual", lower: [] },
  ]);
});
