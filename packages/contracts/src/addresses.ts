// IP address arithmetic. The index does not export it, because it needs Node's API, which the cores and the browser
// lack.
import { isIP } from "node:net";
import { invariant } from "./errors/errors.ts";

/** An IPv4 or IPv6 address; `text` is its one canonical spelling (RFC 5952 for IPv6). */
export interface Address {
  readonly family: 4 | 6;
  /** The address as a string of 32 or 128 binary digits. */
  readonly bits: string;
  readonly text: string;
}

/**
 * Returns undefined for anything but a bare address, such as a host name, a mask, a zone (`%eth0`) or leading zeros.
 */
export function parseAddress(text: string): Address | undefined {
  const family = text.includes("%") ? 0 : isIP(text);
  if (family === 4) return { family, bits: bitsOf(text.split("."), 10, 8), text };
  if (family !== 6) return undefined;
  const canonical = normaliseAddress(text);
  const [head = [], tail = []] = canonical.split("::").map((part) => part.split(":").filter(Boolean));
  const zeros = new Array<string>(8 - head.length - tail.length).fill("0");
  return { family, bits: bitsOf([...head, ...zeros, ...tail], 16, 16), text: canonical };
}

function bitsOf(parts: readonly string[], radix: number, width: number): string {
  return parts.map((part) => Number.parseInt(part, radix).toString(2).padStart(width, "0")).join("");
}

/** Returns the canonical spelling, so that `fd00:0::1` and `fd00::1` compare as equal. The address must be valid. */
export function normaliseAddress(address: string): string {
  if (!address.includes(":")) return address;
  // The URL parser serialises IPv6 addresses canonically, including those that end in an IPv4 address.
  return new URL(`http://[${address}]/`).hostname.slice(1, -1);
}

/** Returns the 4 or 16 bytes of the address in network order. The address must be valid. */
export function addressBytes(address: string): Buffer {
  const bytes = parseAddress(address)?.bits.match(/.{8}/g);
  invariant(bytes != null, `${address} is an address`);
  return Buffer.from(bytes.map((byte) => Number.parseInt(byte, 2)));
}

/**
 * Returns the spelling that the configuration uses, without a trailing mask, or undefined if the text is no address.
 */
export function canonicalAddress(text: string): string | undefined {
  return parseAddress(text.replace(/\/[0-9.]+$/, ""))?.text;
}

export function isMulticast({ family, bits }: Address): boolean {
  return bits.startsWith(family === 4 ? "1110" : "11111111");
}

export function isLoopback({ family, bits }: Address): boolean {
  return family === 4 ? bits.startsWith("01111111") : /^0*1$/.test(bits);
}

/** Explains why the address cannot be a host's fixed address. Returns undefined if it can. */
export function unusableReason(address: Address): string | undefined {
  const { family, bits } = address;
  if (isMulticast(address)) return "is a multicast address";
  if (!bits.includes("1")) return "is the unspecified address";
  if (family === 4) {
    if (bits.startsWith("00000000")) return "is in 0.0.0.0/8, which no host can use";
    if (!bits.includes("0")) return "is the broadcast address";
    if (bits.startsWith("1111")) return "is in the reserved range 240.0.0.0/4";
    return undefined;
  }
  if (bits.startsWith("1111111010")) return "is link-local, so it is valid only together with an interface";
  if (/^0{80}1{16}/.test(bits)) return "is an IPv4 address written as IPv6";
  return undefined;
}

/** Prefix length of a mask written as `24`, `/24` or `255.255.255.0`; undefined for anything else. */
export function parsePrefixLength(text: string, family: 4 | 6): number | undefined {
  const digits = /^\/?(0|[1-9][0-9]{0,2})$/.exec(text);
  if (digits !== null) {
    const length = Number(digits[1]);
    return length <= (family === 4 ? 32 : 128) ? length : undefined;
  }
  const mask = parseAddress(text);
  return mask?.family === family ? /^(1*)0*$/.exec(mask.bits)?.[1]?.length : undefined;
}

/**
 * Normalises a subnet to the form `10.0.9.0/24`, clearing any host bits. Returns undefined if the text is no subnet.
 */
export function parseSubnet(text: string): string | undefined {
  const [written = "", prefix = "", ...rest] = text.split("/");
  const address = parseAddress(written);
  if (address === undefined || rest.length > 0) return undefined;
  const { family, bits } = address;
  const length = parsePrefixLength(prefix, family);
  if (length === undefined) return undefined;
  const base = bits.slice(0, length).padEnd(bits.length, "0");
  const parts = base.match(family === 4 ? /.{8}/g : /.{16}/g) ?? [];
  const numbers = parts.map((part) => Number.parseInt(part, 2).toString(family === 4 ? 10 : 16));
  return `${parseAddress(numbers.join(family === 4 ? "." : ":"))?.text}/${length}`;
}

/** Whether the address `text` is in `network`, which is in CIDR notation and may have host bits set. */
export function isInNetwork(text: string, network: string): boolean {
  const [written = "", length] = network.split("/");
  const [address, within] = [parseAddress(text), parseAddress(written)];
  if (address === undefined || address.family !== within?.family) return false;
  return address.bits.startsWith(within.bits.slice(0, Number(length)));
}

/** Whether the address names its whole network or, in IPv4, the network's broadcast address. */
export function networkRole(
  { family, bits }: Address,
  prefixLength: number,
): "network" | "broadcast" | "host" {
  const host = bits.slice(prefixLength);
  if (host.length < 2) return "host";
  if (!host.includes("1")) return "network";
  return family === 4 && !host.includes("0") ? "broadcast" : "host";
}
