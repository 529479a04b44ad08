import { type Peer, receivedCode } from "@quorate/contracts";
import { monotonicUs } from "@quorate/runtime";
import { mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { failHostWithUngatedVm } from "./support/failed-host.ts";
import { configFor, type VmHost, VmSite, TOKEN_MS } from "./support/vm-site.ts";

let site: VmSite;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
});
afterEach(() => site.remove());

function peersMessage(node: number, peer: number, state: Peer["state"], lastHeardUs: number) {
  const reason = { code: receivedCode("TEST"), message: "As the test says." };
  const bootId = "0123456789abcdef";
  return {
    stampUs: monotonicUs(),
    node,
    bootId,
    incarnation: 1,
    patience: 1,
    peers: [
      {
        node: peer,
        state,
        sinceUs: 1,
        lastHeardUs,
        bootId: null,
        incarnation: null,
        config: null,
        links: [],
        reason,
      },
    ],
  };
}

const confirm = (host: VmHost, node: number) =>
  host.bus.request("failover-actuator", "machine-confirm-off", host.id, { node }, 3000);

/** Waits until the node answers, because a new request handler takes a moment to reach the bus. */
async function answering(asker: VmHost, node: number): Promise<void> {
  let answered = false;
  const ask = () => asker.bus.request("membership", "status", node, {}, 300);
  for (let tries = 0; !answered && tries < 60; tries += 1)
    answered = await ask().then(
      () => true,
      () => false,
    );
  expect(answered).toBe(true);
}

describe("an operator's confirmation that a host is off", () => {
  it("is refused while the host answers, then starts the waiting VMs, and is void once the host is heard again", async () => {
    const { two, four } = await failHostWithUngatedVm(site);
    await expect(confirm(four, 4)).rejects.toMatchObject({ code: "NODE_MAY_BE_ON" });
    const answer = (peers: ReturnType<typeof peersMessage>) => ({ peers, counters: {}, problems: [] });
    const heard = monotonicUs();
    await until("nobody heard it for a token", () => monotonicUs() - heard > TOKEN_MS * 1500);
    // The host may be running, and only its heartbeats to the master may be lost.
    const own = two.bus.serve("membership", "status", () => answer(peersMessage(2, 4, "joined", heard)));
    await answering(four, 2);
    await expect(confirm(four, 2)).rejects.toThrow(mentioning("node 2", "answers"));
    own.unsubscribe();
    const { term, placed, left } = await confirm(four, 2);
    expect({ term, placed, left }).toEqual({ term: 1, placed: [{ vm: "vm1", to: 4 }], left: [] });
    await until("it runs on the other node", () => four.state("vm1") === "running");
    const log = () => four.logged.join("\n");
    await until("the word is told", () => log().includes("HOST_OFF_CONFIRMED"));
    expect((await four.ask()).offProofs).toMatchObject([{ node: 2, witness: "operator" }]);
    four.bus.publishLocal("peers", peersMessage(4, 2, "suspect", monotonicUs()));
    await until("it is void", () => log().includes("HOST_OFF_VOID"));
    expect((await four.ask()).offProofs).toEqual([]);
    // A host counts as heard for one token only.
    four.bus.publishLocal("peers", peersMessage(4, 2, "suspect", monotonicUs()));
    await expect(confirm(four, 2)).rejects.toThrow(mentioning("node 2", "heard"));
  });

  it("is refused when another host receives its heartbeats, although the master does not", async () => {
    const config = configFor([2, 4, 6]);
    const six = await site.host(6, config);
    const four = await site.host(4, config);
    for (const host of [four, six])
      host.publishQuorum({ number: 2, members: [4, 6], leader: 4, fenced: [2] });
    await until("node 4 leads", () => four.components.vmLoop.master.term !== null);
    const peers = peersMessage(6, 2, "one-way", monotonicUs());
    six.bus.serve("membership", "status", () => ({ peers, counters: {}, problems: [] }));
    await answering(four, 6);
    await expect(confirm(four, 2)).rejects.toThrow(mentioning("node 6", "node 2"));
    await expect(confirm(six, 2)).rejects.toMatchObject({ code: "NOT_MASTER" });
  });
});
