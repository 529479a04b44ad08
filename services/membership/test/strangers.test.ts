/** What the receiver does with datagrams of somebody without a key, on a ring, a bridge or the witness's port. */
import { membershipConfigOf, startMembership, stepMembership } from "@quorate/core-membership";
import { readClusterConfig } from "@quorate/corosync-conf";
import { CLUSTER_CONF, seededBytes } from "@quorate/testing";
import { malformed } from "@quorate/testing/malformed";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { DatagramReceiver } from "../src/datagram-receiver.ts";
import { clusterKeyOf } from "../src/wire/key-file.ts";
import { KeyTable } from "../src/wire/key-table.ts";
import { bootOf, CLUSTER, heartbeatOf, KEY, sealed, sealerOf } from "./samples.ts";

const [SELF, PEER, INCARNATION] = [2, 4, 9];
const WRONG_KEY = { ...clusterKeyOf(seededBytes(128, "stranger")), id: KEY.id };

/** A receiver that has heard its peer once. */
function listen() {
  const read = readClusterConfig(CLUSTER_CONF, "test");
  if (!read.ok) throw new Error("the configuration is invalid");
  const config = membershipConfigOf(read.config, SELF);
  let { state } = startMembership({ self: SELF, bootId: bootOf(SELF), incarnation: 1, config, nowUs: 0 });
  const seen = { heartbeats: 0, probes: 0, hints: [] as number[] };
  const receiver = new DatagramReceiver({
    clusterName: CLUSTER,
    self: SELF,
    keys: new KeyTable({ self: SELF, common: KEY, own: [], nodes: read.config.nodes }),
    state: () => state,
    onHeartbeat: (envelope, heartbeat, receivedAtUs) => {
      seen.heartbeats += 1;
      ({ state } = stepMembership(state, { kind: "datagram", envelope, heartbeat, receivedAtUs }, 1));
    },
    onProbe: () => (seen.probes += 1),
    onRefusedPeer: (node) => seen.hints.push(node),
  });
  const sealer = sealerOf(PEER, INCARNATION);
  const heartbeat = (goodbye = false) =>
    sealed(sealer, heartbeatOf(PEER, INCARNATION, { hears: [], goodbye }));
  receiver.take(heartbeat(), 0, 1);
  return { receiver, seen, heartbeat, probe: () => sealer.sealProbe("vmbr0")(KEY) };
}

/** Well-formed datagrams under a wrong key, in the name of any node. */
const forged = fc
  .tuple(fc.oneof(fc.integer({ min: 1, max: 9 }), fc.nat()), fc.integer({ min: 1, max: 20 }), fc.boolean())
  .map(([node, incarnation, isProbe]) => {
    const sealer = sealerOf(node, incarnation);
    if (isProbe) return sealer.sealProbe("vmbr0")(WRONG_KEY);
    return sealed(sealer, heartbeatOf(node, incarnation), 0, WRONG_KEY);
  });

it("passes on no malformed or forged datagram, keeps nothing for each, and still hears its peer", async () => {
  const { receiver, seen, heartbeat, probe } = listen();
  const [nextHeartbeat, nextProbe] = [heartbeat(), probe()];
  const refuses = fc.property(fc.oneof(malformed(nextHeartbeat, nextProbe), forged), (datagram) => {
    receiver.take(datagram, 0, 2);
    receiver.takeProbe(datagram, "vmbr0", 2);
    expect(seen).toMatchObject({ heartbeats: 1, probes: 0 });
  });
  await fc.assert(refuses, { numRuns: 2000 });
  expect(receiver.counters).toMatchObject({ refused_unauthentic: expect.any(Number) });
  expect(Object.keys(receiver.counters).length).toBeLessThan(20);
  // All of them arrived within a second, which allows one hint for each peer.
  expect(seen.hints.toSorted((left, right) => left - right)).toEqual([4, 8]);
  receiver.take(nextHeartbeat, 0, 3);
  receiver.takeProbe(nextProbe, "vmbr0", 3);
  expect(seen).toMatchObject({ heartbeats: 2, probes: 1 });
});

it("does not report the repeated goodbyes of a node that leaves", () => {
  const { receiver, heartbeat } = listen();
  for (let count = 0; count < 3; count += 1) receiver.take(heartbeat(true), 0, 2);
  expect([receiver.refused, receiver.counters["refused_after_goodbye"]]).toEqual([0, 2]);
});
