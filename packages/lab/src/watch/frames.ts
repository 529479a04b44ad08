/**
 * Parses the output of `tcpdump -i any -w -` (pcap, Linux cooked v2) and classifies the frames that concern the cluster
 * address. An unknown frame is "other" and never an error, but a stream in another format throws.
 */
import { invariant } from "@quorate/contracts";
import { addressBytes } from "@quorate/contracts/addresses";

/** Every kind except "tick" is an answer from the cluster address or an announcement of it. */
export type FrameKind =
  /** The client sends a tick 20 times a second, which shows the capture's progress while no host answers. */
  "tick" | "arp-reply" | "arp-announcement" | "icmp-reply" | "tcp-open" | "tcp-reset" | "http" | "other";

export type Frame = {
  /** The kernel's timestamp, in wall-clock milliseconds with microsecond precision. */
  atMs: number;
  /** The interface index of the switch's port at which the frame came in. */
  port: number;
  kind: FrameKind;
  /** The cluster address in question. */
  vip: string;
  /** The destination address (IPv6 as 32 hex digits). For ARP it is the target protocol address. */
  to: string;
  /** Present for a TCP segment with a timestamp. */
  segment?: Segment;
};

/** `clockMs` is the sender's timestamp (TSval of RFC 7323), which Linux counts in milliseconds. */
type Segment = { toPort: number; clockMs: number };

const PCAP_HEADER = 24;
const RECORD_HEADER = 16;
const COOKED_HEADER = 20;
const MAGIC_MICROSECONDS = 0xa1b2_c3d4;
const MAGIC_NANOSECONDS = 0xa1b2_3c4d;
const LINKTYPE_LINUX_SLL2 = 276;
const MAX_RECORD = 262_144;

export class FrameReader {
  /** Maps each address's canonical form to the form in which it was given. */
  readonly #vips: ReadonlyMap<string, string>;
  readonly #observer: string;
  #rest: Buffer = Buffer.alloc(0);
  #fractionsPerMs = 0;

  constructor(vips: Iterable<string>, observer: string) {
    this.#observer = observer;
    this.#vips = new Map([...vips].map((vip) => [canonicalAddress(vip), vip]));
  }

  /** Consumes the next bytes of the stream, and returns the frames that are complete. */
  read(chunk: Buffer): Frame[] {
    this.#rest = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    let offset = this.#fractionsPerMs === 0 ? this.#readHeader() : 0;
    if (this.#fractionsPerMs === 0) return [];
    const frames: Frame[] = [];
    while (this.#rest.length - offset >= RECORD_HEADER) {
      const length = this.#rest.readUInt32LE(offset + 8);
      invariant(length <= MAX_RECORD, "a capture record is no longer than the snap length");
      if (this.#rest.length - offset < RECORD_HEADER + length) break;
      const seconds = this.#rest.readUInt32LE(offset);
      const fraction = this.#rest.readUInt32LE(offset + 4);
      const body = this.#rest.subarray(offset + RECORD_HEADER, offset + RECORD_HEADER + length);
      const frame = this.#decode(seconds * 1000 + fraction / this.#fractionsPerMs, body);
      if (frame !== null) frames.push(frame);
      offset += RECORD_HEADER + length;
    }
    this.#rest = this.#rest.subarray(offset);
    return frames;
  }

  #readHeader(): number {
    if (this.#rest.length < PCAP_HEADER) return 0;
    const magic = this.#rest.readUInt32LE(0);
    invariant(magic === MAGIC_MICROSECONDS || magic === MAGIC_NANOSECONDS, "the stream is a pcap capture");
    invariant(this.#rest.readUInt32LE(20) === LINKTYPE_LINUX_SLL2, "the capture is of all interfaces");
    this.#fractionsPerMs = magic === MAGIC_MICROSECONDS ? 1000 : 1_000_000;
    return PCAP_HEADER;
  }

  #decode(atMs: number, body: Buffer): Frame | null {
    if (body.length < COOKED_HEADER) return null;
    const protocol = body.readUInt16BE(0);
    const port = body.readUInt32BE(4);
    const packet = body.subarray(COOKED_HEADER);
    const parsed = READERS.get(protocol)?.(packet) ?? null;
    if (parsed === null) return null;
    if (parsed.kind === "tick" && parsed.to === this.#observer) {
      return { atMs, port, kind: "tick", vip: "", to: parsed.to };
    }
    const vip = this.#vips.get(parsed.from);
    if (vip === undefined) return null;
    const { kind, to, segment } = parsed;
    return { atMs, port, kind: kind === "tick" ? "other" : kind, vip, to, ...(segment && { segment }) };
  }
}

type ParsedPacket = { kind: FrameKind; from: string; to: string; segment?: Segment | null };

/** The packet parsers, by EtherType. */
const READERS = new Map([
  [0x0806, readArp],
  [0x0800, readIpv4],
  [0x86dd, readIpv6],
]);

function readArp(packet: Buffer): ParsedPacket | null {
  if (packet.length < 28) return null;
  const operation = packet.readUInt16BE(6);
  const from = ipv4At(packet, 14);
  const to = ipv4At(packet, 24);
  return { kind: operation === 2 && from !== to ? "arp-reply" : "arp-announcement", from, to };
}

function readIpv4(packet: Buffer): ParsedPacket | null {
  if (packet.length < 20) return null;
  const headerLength = ((packet[0] ?? 0) & 0x0f) * 4;
  const from = ipv4At(packet, 12);
  const to = ipv4At(packet, 16);
  const payload = packet.subarray(headerLength, packet.readUInt16BE(2));
  const protocol = packet[9] ?? 0;
  return { kind: kindOfPayload(protocol, payload), from, to, segment: segmentOf(protocol, payload) };
}

function readIpv6(packet: Buffer): ParsedPacket | null {
  if (packet.length < 40) return null;
  const from = ipv6At(packet, 8);
  const to = ipv6At(packet, 24);
  const payload = packet.subarray(40);
  const next = packet[6] ?? 0;
  // A neighbour advertisement counts for its target address, whatever its source address is.
  if (next === 58 && payload[0] === 136 && payload.length >= 24) {
    const solicited = ((payload[4] ?? 0) & 0x40) !== 0;
    return { kind: solicited ? "arp-reply" : "arp-announcement", from: ipv6At(payload, 8), to };
  }
  return { kind: kindOfPayload(next, payload), from, to, segment: segmentOf(next, payload) };
}

const TICK_PORT = 9;
const TCP_SYN = 0x02;
const TCP_RST = 0x04;
const TCP_ACK = 0x10;

function kindOfPayload(protocol: number, payload: Buffer): FrameKind {
  const first = payload[0] ?? -1;
  switch (protocol) {
    case 1:
      return first === 0 ? "icmp-reply" : "other";
    case 58:
      return first === 129 ? "icmp-reply" : "other";
    case 6: {
      const flags = payload[13] ?? 0;
      if ((flags & TCP_RST) !== 0) return "tcp-reset";
      if ((flags & TCP_SYN) !== 0) return (flags & TCP_ACK) === 0 ? "other" : "tcp-open";
      const data = payload.subarray(((payload[12] ?? 0) >> 4) * 4);
      return /^HTTP\/1\.[01] 200 /.test(data.subarray(0, 13).toString("latin1")) ? "http" : "other";
    }
    case 17:
      return payload.length >= 4 && payload.readUInt16BE(2) === TICK_PORT ? "tick" : "other";
    default:
      return "other";
  }
}

const OPTION_PADDING = 1;
const OPTION_TIMESTAMP = 8;

function segmentOf(protocol: number, payload: Buffer): Segment | null {
  if (protocol !== 6) return null;
  const options = payload.subarray(20, ((payload[12] ?? 0) >> 4) * 4);
  for (let at = 0; at + 10 <= options.length;) {
    if (options[at] === OPTION_TIMESTAMP) {
      return { toPort: payload.readUInt16BE(2), clockMs: options.readUInt32BE(at + 2) };
    }
    at += options[at] === OPTION_PADDING ? 1 : Math.max(options[at + 1] ?? 0, 2);
  }
  return null;
}

function ipv4At(packet: Buffer, offset: number): string {
  return packet.subarray(offset, offset + 4).join(".");
}

function ipv6At(packet: Buffer, offset: number): string {
  return packet.subarray(offset, offset + 16).toString("hex");
}

/** Returns an address in a canonical form for comparison. IPv6 becomes 32 hex digits. */
export function canonicalAddress(address: string): string {
  return address.includes(":") ? addressBytes(address).toString("hex") : address;
}

/** A capture filter for every frame sent on behalf of a cluster address, and for the observer's ticks. */
export function captureFilter(vips: readonly string[], observer: string): string {
  const answers = vips.map((vip) =>
    vip.includes(":") ? `(ip6 src host ${vip}) or (icmp6 and ip6[40] = 136)` : `(src host ${vip})`,
  );
  return [...answers, `(ip dst host ${observer} and udp dst port ${TICK_PORT})`].join(" or ");
}
