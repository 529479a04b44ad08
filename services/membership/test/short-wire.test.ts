import type { ShortHeartbeats } from "@quorate/core-membership";
import { describe, expect, it } from "vitest";
import { HEADER_BYTES } from "../src/wire/envelope.ts";
import { heartbeatOf, KEY, openerOf, orThrow, sealerOf, voterStateOf } from "./samples.ts";

const SENDER = 4;
const pass = (): null => null;
const hearsOf = (node: number) => ({ node, incarnation: 70 + node, links: [{ ring: 0, ageUs: node }] });

/** A heartbeat of a cluster of `hosts`, whose short form is for `receivers`. */
function prepare(receivers: readonly number[], { hosts = 30, isMulticast = false, text = "{}" } = {}) {
  const nodes = Array.from({ length: hosts }, (_, index) => index + 1);
  const voterState = voterStateOf(SENDER, 123_456, nodes);
  const heartbeat = heartbeatOf(SENDER, 9, { hears: nodes.map(hearsOf), ballot: voterState });
  const short: ShortHeartbeats = {
    shared: {
      ...heartbeat,
      hears: [hearsOf(7)],
      ballot: { ...voterState, text },
      short: { isUrgent: false, rest: [{ ring: 0, ageUs: 5, except: [7] }] },
    },
    parts: receivers.map((node) => ({ hears: hearsOf(node), echo: `{"for":${node}}` })),
  };
  const seal = sealerOf(SENDER, 9).seal(
    { heartbeat, keys: { table: null, own: null }, short, isMulticast },
    [0],
  );
  return { heartbeat, shared: short.shared, datagramFor: (node: number) => orThrow(seal(0, KEY, node)) };
}

function openedBy(node: number, datagram: Buffer) {
  const opened = openerOf(KEY, node).open(datagram, 0, pass);
  return opened.ok ? opened.heartbeat : opened.refusal;
}

describe.each([{ isMulticast: false }, { isMulticast: true }])(
  "a short heartbeat, with $isMulticast for multicast",
  (options) => {
    it("gives each receiver its own part", () => {
      const { shared, datagramFor } = prepare([2, 12, 21], options);
      for (const node of [2, 12, 21])
        expect(openedBy(node, datagramFor(node))).toEqual({
          ...shared,
          hears: [hearsOf(node), hearsOf(7)],
          echo: `{"for":${node}}`,
        });
    });

    it("is deflated if it would not fit an Ethernet frame", () => {
      const text = JSON.stringify({ long: "an echo ".repeat(300) });
      const datagram = prepare([2, 12], { ...options, text }).datagramFor(12);
      expect(datagram.length).toBeLessThan(1400);
      expect(openedBy(12, datagram)).toMatchObject({ ballot: { text }, echo: '{"for":12}' });
    });
  },
);

describe("short heartbeats", () => {
  it("leave the other peers the whole one, in the envelope of a whole heartbeat", () => {
    const { heartbeat, datagramFor } = prepare([2]);
    expect(openedBy(3, datagramFor(3))).toEqual(heartbeat);
    expect(datagramFor(3).readUInt8(6)).toBeLessThanOrEqual(1);
  });

  it("cannot be opened by another host, or with multicast give it no voter state", () => {
    expect(openedBy(1, prepare([2, 21]).datagramFor(21))).toBe("refused_unauthentic");
    const forAll = prepare([2, 21], { isMulticast: true }).datagramFor(21);
    expect(openedBy(1, forAll)).toMatchObject({ node: SENDER, ballot: null, short: undefined });
  });

  it("have the same size in a cluster of 3 and of 50", () => {
    const [small, large] = [3, 50].map((hosts) => prepare([2], { hosts }).datagramFor(2).length);
    expect(large).toBe(small);
  });

  it("are one datagram for all with multicast", () => {
    const { datagramFor } = prepare([2, 3], { isMulticast: true });
    expect(datagramFor(2)).toBe(datagramFor(3));
  });

  it("share no key stream, although they share the cluster's key and the counter", () => {
    const { datagramFor } = prepare([2, 3]);
    // The two contents have the same text after their first byte.
    const [two, three] = [2, 3].map((node) =>
      datagramFor(node).toString("hex", HEADER_BYTES + 1, HEADER_BYTES + 16),
    );
    expect(two).not.toBe(three);
  });
});
