import { isIP } from "node:net";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  addressBytes,
  isInNetwork,
  networkRole,
  parseAddress,
  parsePrefixLength,
  parseSubnet,
  unusableReason,
} from "../src/addresses.ts";

const group = fc.oneof(
  fc.constant("0"),
  fc.string({ unit: fc.constantFrom(...Array.from("0123456789abcdefABCDEFg")), maxLength: 5 }),
);
const sixish = fc
  .tuple(fc.array(group, { maxLength: 9 }), fc.constantFrom("", ":", "::", ":1.2.3.4", "::1.2.3.4", ":1.2.3"))
  .map(([groups, end]) => groups.join(":") + end);
const fourish = fc
  .array(fc.oneof(fc.integer({ min: 0, max: 300 }).map(String), fc.constantFrom("", "01", "x")), {
    minLength: 3,
    maxLength: 5,
  })
  .map((parts) => parts.join("."));

test("parseAddress accepts exactly the addresses that Node accepts, except for zones", async () => {
  await fc.assert(
    fc.property(fc.oneof(sixish, fourish, fc.ipV4(), fc.ipV6(), fc.string()), (text) => {
      expect(parseAddress(text)?.family ?? 0).toBe(text.includes("%") ? 0 : isIP(text));
    }),
    { numRuns: 3000 },
  );
});

test("an IPv6 address is normalised as the URL standard does it", async () => {
  await fc.assert(
    fc.property(fc.oneof(sixish, fc.ipV6()), (text) => {
      fc.pre(isIP(text) === 6 && !text.includes("%"));
      expect(`[${parseAddress(text)?.text}]`).toBe(new URL(`http://[${text}]/`).hostname);
    }),
    { numRuns: 1000 },
  );
});

test.each([
  { text: "24", family: 4, length: 24 },
  { text: "/24", family: 4, length: 24 },
  { text: "255.255.255.0", family: 4, length: 24 },
  { text: "255.255.255.255", family: 4, length: 32 },
  { text: "0.0.0.0", family: 4, length: 0 },
  { text: "128", family: 6, length: 128 },
  { text: "ffff:ffff::", family: 6, length: 32 },
  { text: "33", family: 4, length: undefined },
  { text: "129", family: 6, length: undefined },
  { text: "0.0.0.255", family: 4, length: undefined },
  { text: "255.255.255.0", family: 6, length: undefined },
  { text: "024", family: 4, length: undefined },
  { text: "-1", family: 4, length: undefined },
] as const)("the mask $text of IPv$family is $length", ({ text, family, length }) => {
  expect(parsePrefixLength(text, family)).toBe(length);
});

test.each([
  ["10.0.0.0", 24, "network"],
  ["10.0.0.255", 24, "broadcast"],
  ["10.0.0.1", 24, "host"],
  ["10.0.0.0", 31, "host"],
  ["10.0.0.0", 32, "host"],
  ["fd00::", 64, "network"],
  ["fd00::ffff:ffff:ffff:ffff", 64, "host"],
] as const)("%s/%d is a %s address", (text, length, role) => {
  const address = parseAddress(text);
  expect(address && networkRole(address, length)).toBe(role);
});

describe("addresses that no host can have", () => {
  test.each([
    "224.0.0.1",
    "239.255.255.255",
    "0.0.0.0",
    "0.1.2.3",
    "255.255.255.255",
    "240.0.0.1",
    "::",
    "ff02::1",
    "fe80::1",
    "febf::1",
    "::ffff:1.2.3.4",
  ])("%s", (text) => {
    const address = parseAddress(text);
    expect(address && unusableReason(address)).toEqual(expect.any(String));
  });
  test.each(["127.0.0.1", "10.0.0.1", "223.255.255.255", "::1", "fd00::1", "2001:db8::1", "fec0::1"])(
    "but %s",
    (text) => {
      const address = parseAddress(text);
      expect(address && unusableReason(address)).toBeUndefined();
    },
  );
});

test.each([
  ["10.0.9.7/24", "10.0.9.0/24"],
  ["10.0.9.7/255.255.0.0", "10.0.0.0/16"],
  ["10.0.9.7/32", "10.0.9.7/32"],
  ["fd00:0:9:0:1::1/64", "fd00:0:9::/64"],
  ["10.0.9.7", undefined],
  ["10.0.9.7/33", undefined],
  ["10.0.9.7/24/24", undefined],
  ["storage/24", undefined],
])("%s is the network %s", (text, expected) => {
  expect(parseSubnet(text)).toBe(expected);
});

test.each([
  ["10.0.9.7", "10.0.8.0/23", true],
  ["10.0.9.7", "10.0.9.1/24", true],
  ["10.0.9.7", "10.0.10.0/24", false],
  ["10.0.9.7", "::/0", false],
  ["fd00::9:0:1", "fd00::/64", true],
  ["fd00:0:0:1::1", "fd00::/64", false],
])("%s in %s: %s", (address, network, expected) => {
  expect(isInNetwork(address, network)).toBe(expected);
});

test("addressBytes returns the bytes in network order", () => {
  expect([...addressBytes("10.0.9.255")]).toEqual([10, 0, 9, 255]);
  expect(addressBytes("fd00::1:2").toString("hex")).toBe(`fd00${"0".repeat(20)}00010002`);
});
