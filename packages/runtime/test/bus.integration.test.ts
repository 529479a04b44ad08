import {
  localSubject,
  type PeersMessage,
  PeersMessageSchema,
  QuorateError,
  requestSubject,
} from "@quorate/contracts";
import { until } from "@quorate/testing";
import * as fc from "fast-check";
import { connect } from "nats";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { z } from "zod";
import { BusConnection } from "../src/bus/connection.ts";
import { type Bus, monotonicUs } from "../src/index.ts";
import { freePort } from "./free-port.ts";
import { credentials, makeBus, NatsFixture, plainConf } from "./nats-fixture.ts";

function peersMessage(incarnation: number): PeersMessage {
  return {
    stampUs: monotonicUs(),
    node: 2,
    bootId: "0123456789abcdef",
    incarnation,
    patience: 1,
    peers: [],
  };
}

let port: number;
let server: NatsFixture;
let buses: Bus[];

beforeEach(async () => {
  port = await freePort();
  server = new NatsFixture(plainConf(port));
  await server.start();
  buses = [];
});

afterEach(async () => {
  await Promise.all(buses.map((bus) => bus.close()));
  await server.remove();
});

async function connected(nodeId = 2): Promise<Bus> {
  const bus = makeBus(port, nodeId);
  buses.push(bus);
  await until("bus connected", () => bus.connected);
  return bus;
}

describe("bus", () => {
  it("parses a message once for all handlers, and skips those that have unsubscribed", async () => {
    const [sender, receiver] = [await connected(), await connected()];
    const got: PeersMessage[][] = [[], []];
    const [first] = got.map((list) => receiver.subscribeLocal("peers", (message) => list.push(message)));
    await receiverReady(receiver);
    sender.publishLocal("peers", peersMessage(1));
    await until("the first", () => got[1]?.length === 1);
    expect(got[0]?.[0]).toBe(got[1]?.[0]);
    first?.unsubscribe();
    first?.unsubscribe();
    sender.publishLocal("peers", peersMessage(2));
    await until("the second", () => got[1]?.length === 2);
    expect(got[0]).toHaveLength(1);
    expect(receiver.counters.received).toBe(2);
  });

  it("refuses to send an invalid message, and counts it", async () => {
    const bus = await connected();
    const message = { ...peersMessage(1), incarnation: 1.5 };
    expect(bus.publish("quorate.v1.x", PeersMessageSchema, message)).toBe(false);
    expect(bus.counters.invalid).toBe(1);
  });

  it("reconnects to a server killed with -9, keeps its subscriptions, sends nothing old afterwards", async () => {
    const [sender, receiver] = [await connected(), await connected()];
    const got: number[] = [];
    receiver.subscribeLocal("peers", (message) => got.push(message.incarnation));
    await server.stop();
    await until("sender noticed", () => !sender.connected && !receiver.connected);
    for (let index = 0; index < 100; index++)
      expect(sender.publishLocal("peers", peersMessage(index))).toBe(false);
    await server.start();
    await until("both back", () => sender.connected && receiver.connected);
    await receiverReady(receiver);
    sender.publishLocal("peers", peersMessage(1000));
    await until("the new one", () => got.length > 0);
    expect(got).toEqual([1000]);
    expect(sender.counters.droppedAway).toBe(100);
  });

  it("connects when the server starts after it", async () => {
    await server.stop();
    const bus = makeBus(port);
    buses.push(bus);
    expect(bus.publishLocal("peers", peersMessage(1))).toBe(false);
    await server.start();
    await until("connected", () => bus.connected);
  });

  it("detects a frozen server whose socket stays open", async () => {
    const bus = await connected();
    server.signal("SIGSTOP");
    await until("noticed", () => !bus.connected);
    server.signal("SIGCONT");
    await until("back", () => bus.connected);
  });

  it("stops sending to a frozen server whose socket is full, and ends a barrier that waits for it", async () => {
    const bus = await connected();
    server.signal("SIGSTOP");
    const ref = { term: 1, version: 1, digest: "0".repeat(64) };
    const text = "x".repeat(4 * 1024 ** 2);
    for (let count = 0; count < 10; count++) bus.publishLocal("config", { stampUs: 1, ref, text });
    expect(await bus.barrier()).toBe(false);
    expect(bus.publishLocal("peers", peersMessage(1))).toBe(false);
    await server.stop();
    await server.start();
    await until("back", () => bus.connected);
    expect(await bus.barrier()).toBe(true);
  });

  it("reconnects and keeps its subscriptions after the wall clock was set back while the server was down", async () => {
    const bus = await connected();
    const got: number[] = [];
    bus.subscribeLocal("peers", (message) => got.push(message.incarnation));
    await server.stop();
    await until("noticed", () => !bus.connected);
    vi.useFakeTimers({ toFake: ["Date"], now: Date.now() - 3_600_000, shouldAdvanceTime: true });
    onTestFinished(() => void vi.useRealTimers());
    await server.start();
    await until("back", () => bus.connected);
    bus.publishLocal("peers", peersMessage(1));
    await bus.barrier();
    expect(got).toEqual([1]);
  });

  it("delivers messages in order, and all of them before a later barrier ends", async () => {
    const [sender, receiver] = [await connected(), await connected()];
    const got: number[] = [];
    receiver.subscribeLocal("peers", (message) => got.push(message.incarnation));
    await receiver.barrier();
    const sent = Array.from({ length: 2000 }, (_, index) => index + 1);
    for (const incarnation of sent) sender.publishLocal("peers", peersMessage(incarnation));
    await sender.barrier();
    expect(await receiver.barrier()).toBe(true);
    expect(got).toEqual(sent);
  });

  it("closes although the server is frozen", async () => {
    const bus = await connected();
    server.signal("SIGSTOP");
    await bus.close();
    expect([bus.connected, await bus.barrier()]).toEqual([false, false]);
  });

  it("pings a silent server, but not one that delivers messages", async () => {
    vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
    onTestFinished(() => void vi.useRealTimers());
    const bus = await connected();
    const pings = vi.spyOn(BusConnection.prototype, "barrier");
    onTestFinished(() => pings.mockRestore());
    const advanceToCheck = async () => {
      vi.advanceTimersByTime(3000);
      await new Promise((resolve) => setImmediate(resolve));
      await pings.mock.results.at(-1)?.value;
    };
    bus.subscribeLocal("peers", () => {});
    for (let count = 1; count <= 4; count++) {
      bus.publishLocal("peers", peersMessage(count));
      await until("delivered", () => bus.counters.received === count);
      await advanceToCheck();
    }
    expect(pings).not.toHaveBeenCalled();
    for (let count = 1; count <= 6; count++) await advanceToCheck();
    expect(pings).toHaveBeenCalledTimes(3);
    expect([bus.connected, bus.counters.reconnects]).toEqual([true, 0]);
  });

  it("delivers messages intact that span many reads", async () => {
    const bus = await connected();
    const texts = ["a", "ü", "c"].map((letter) => letter.repeat(300_000));
    const received: string[] = [];
    bus.subscribeLocal("config", ({ text }) => received.push(text));
    const ref = { term: 1, version: 1, digest: "0".repeat(64) };
    for (const text of texts) bus.publishLocal("config", { stampUs: 1, ref, text });
    await until("all heard", () => received.length === texts.length);
    expect(received.map((text, index) => text === texts[index])).toEqual([true, true, true]);
  });

  it("sends requests across nodes, and returns errors as they were thrown", async () => {
    const [client, responder] = [await connected(2), await connected(4)];
    responder.serve("quorum-evaluator", "move", (body) => {
      if (body.target === 9) throw new QuorateError("NODE_UNKNOWN", "No node 9.", "Look at the list.");
      return { term: body.target };
    });
    await receiverReady(responder);
    const answer = await client.request("quorum-evaluator", "move", 4, { target: 8 }, 1000);
    expect(answer.term).toBe(8);
    await expect(client.request("quorum-evaluator", "move", 4, { target: 9 }, 1000)).rejects.toMatchObject({
      code: "NODE_UNKNOWN",
      hint: "Look at the list.",
    });
    await expect(client.request("quorum-evaluator", "move", 5, { target: 9 }, 1000)).rejects.toMatchObject({
      code: "BUS_UNREACHABLE",
    });
    await expect(client.request("quorum-evaluator", "move", 4, { target: -1 }, 1000)).rejects.toMatchObject({
      code: "MESSAGE_INVALID",
    });
    const definition = { xml: "x".repeat(9 * 1024 ** 2), prio: null, wanted: null };
    await expect(
      client.request("failover-actuator", "machine-define", 4, definition, 1000),
    ).rejects.toMatchObject({
      code: "MESSAGE_INVALID",
      message:
        "The request machine-define to failover-actuator of node 4 is too large for the bus, and was not sent.",
    });
    responder.serve("quorum-evaluator", "status", () => new Promise(() => undefined));
    await receiverReady(responder);
    await expect(client.request("quorum-evaluator", "status", 4, {}, 50)).rejects.toMatchObject({
      code: "REQUEST_TIMEOUT",
    });
  });

  it("carries out no request that expects no answer", async () => {
    const bus = await connected();
    const targets: number[] = [];
    bus.serve("quorum-evaluator", "move", ({ target }) => ({ term: targets.push(target) }));
    bus.publish(requestSubject("VMmanager", 2, "quorum-evaluator", "move"), z.unknown(), { target: 4 });
    await bus.request("quorum-evaluator", "move", 2, { target: 8 }, 5000);
    expect(targets).toEqual([8]);
  });

  it("drops and counts every invalid incoming message (fuzz)", async () => {
    const bus = await connected();
    let handled = 0;
    bus.subscribeLocal("peers", () => {
      handled += 1;
    });
    bus.serve("quorum-evaluator", "move", () => {
      handled += 1;
      return { term: 0 };
    });
    await receiverReady(bus);
    const { url, user, password } = credentials(port);
    const stranger = await connect({ servers: url, user, pass: password });
    const subjects = [
      localSubject("VMmanager", 2, "peers"),
      requestSubject("VMmanager", 2, "quorum-evaluator", "move"),
    ];
    const before = bus.counters.invalid;
    let sent = 0;
    await fc.assert(
      fc.property(
        fc.oneof(
          fc.uint8Array({ maxLength: 2000 }),
          fc.json().map((text) => Buffer.from(text)),
          fc
            .record({
              stampUs: fc.anything(),
              node: fc.anything(),
              peers: fc.anything(),
              target: fc.constant("x"),
            })
            .map((value) =>
              Buffer.from(JSON.stringify(value, (_key, part) => (typeof part === "bigint" ? 0 : part))),
            ),
        ),
        fc.constantFrom(...subjects),
        (data, subject) => {
          stranger.publish(subject, data, { reply: "_INBOX.nobody" });
          sent += 1;
        },
      ),
      { numRuns: 500 },
    );
    stranger.publish(subjects[0] ?? "", Buffer.alloc(7_000_000, 0x5b));
    sent += 1;
    await stranger.flush();
    await until("all seen", () => bus.counters.invalid - before === sent);
    expect(handled).toBe(0);
    expect(bus.connected).toBe(true);
    await stranger.close();
  });
});

/** Makes a round trip, after which the server knows all earlier subscriptions. */
async function receiverReady(bus: Bus): Promise<void> {
  await bus.request("membership", "status", 4_000_000_000, {}, 1000).catch(() => undefined);
}
