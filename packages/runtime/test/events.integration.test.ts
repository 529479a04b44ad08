import { fork } from "node:child_process";
import { once } from "node:events";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  EVENT_DOMAINS,
  EVENTS,
  type EventEnvelope,
  EventEnvelopeSchema,
  eventDataSchema,
  eventSubject,
  receivedCode,
} from "@quorate/contracts";
import { until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { type Bus, createLogger, EventPublisher } from "../src/index.ts";
import { SharedSequence } from "../src/bus/event-publisher.ts";
import { freePort } from "./free-port.ts";
import { makeBus, NatsFixture, plainConf, temporaryDirectory } from "./nats-fixture.ts";

let server: NatsFixture;
let directory: string;
let buses: Bus[];
let port: number;

beforeEach(async () => {
  port = await freePort();
  server = new NatsFixture(plainConf(port));
  directory = temporaryDirectory();
  buses = [];
});
afterEach(async () => {
  await Promise.all(buses.map((bus) => bus.close()));
  await server.remove();
  rmSync(directory, { recursive: true, force: true });
});

const logger = createLogger({ service: "test", node: 2, level: "silent" });

it("the sequence keeps counting when the run directory is full", () => {
  const sequence = new SharedSequence("/dev/full");
  expect([sequence.next(), sequence.next(), sequence.next()]).toEqual([1, 2, 3]);
  sequence.close();
});

describe("events", () => {
  it("are CloudEvents that match their schema, and are buffered until the bus connects", async () => {
    const sender = makeBus(port);
    buses.push(sender);
    const publisher = new EventPublisher({
      bus: sender,
      service: "quorum-evaluator",
      runDir: directory,
      logger,
    });
    const cause = publisher.publish("membership", "peer_state_changed", {
      old: "joined",
      new: "failed",
      reason: {
        code: receivedCode("silence"),
        message: "Node 4 was not heard for 1000 ms.",
        facts: { silenceMs: 1000 },
      },
      facts: { peer: 4 },
    });
    const reader = makeBus(port);
    buses.push(reader);
    const got: EventEnvelope[] = [];
    for (const domain of EVENT_DOMAINS) {
      reader.subscribe(eventSubject("VMmanager", "*", domain, "*"), EventEnvelopeSchema, (event) =>
        got.push(event),
      );
    }
    await server.start();
    await until("both connected", () => sender.connected && reader.connected);
    // A connection does not yet mean that the subscription is active. A round trip on the reader's connection does.
    await reader.barrier();
    publisher.publish("quorum", "role_changed", {
      old: "slave",
      new: "master",
      reason: { code: receivedCode("elected"), message: "Two of three voters granted." },
      facts: { term: 3 },
      causeId: cause,
    });
    await until("the second", () => got.some((event) => event.type === "quorate.v1.quorum.role_changed"));
    const last = got.at(-1);
    expect(last).toMatchObject({
      specversion: "1.0",
      source: "/quorate/VMmanager/2/quorum-evaluator",
      nodeid: 2,
      sequence: 2,
      causeid: cause,
      data: { old: "slave", new: "master", reason: "elected", facts: { term: 3 } },
    });
    for (const event of got) expect(eventDataSchema(event.type)?.safeParse(event.data).success).toBe(true);
  });

  it("are valid for any cluster name and node id: the source is a URI reference, and integers fit in 32 bits", async () => {
    await server.start();
    const cluster = "Büro Süd";
    const [sender, reader] = ["sender", "reader"].map((name) => makeBus(port, 3_232_235_777, name, cluster));
    if (sender === undefined || reader === undefined) throw new Error("no bus");
    buses.push(sender, reader);
    const got: EventEnvelope[] = [];
    reader.subscribe(eventSubject(cluster, "*", "quorum", "*"), EventEnvelopeSchema, (event) =>
      got.push(event),
    );
    await until("both connected", () => sender.connected && reader.connected);
    await reader.barrier();
    new EventPublisher({ bus: sender, service: "x", runDir: directory, logger }).publish(
      "quorum",
      "role_changed",
      {
        old: "slave",
        new: "master",
        reason: { code: receivedCode("elected"), message: "Two of three voters granted." },
        facts: { term: 3 },
      },
    );
    await until("it is heard", () => got.length > 0);
    expect(got[0]).toMatchObject({
      source: "/quorate/B%C3%BCro%20S%C3%BCd/3232235777/x",
      nodeid: "3232235777",
    });
  });

  it("are not published if they do not match their schema", () => {
    const bus = makeBus(port);
    buses.push(bus);
    const publisher = new EventPublisher({ bus, service: "x", runDir: directory, logger });
    expect(() =>
      publisher.publish("quorum", "role_changed", {
        old: "slave",
        new: "king" as "master",
        reason: { code: receivedCode("elected"), message: "" },
        facts: { term: 3 },
      }),
    ).toThrow(/king|Invalid/);
    expect(eventDataSchema("quorate.v1.quorum.constructor")).toBeNull();
    expect(eventDataSchema("quorate.v1.toString.x")).toBeNull();
    expect(Object.keys(EVENTS).sort()).toEqual([...EVENT_DOMAINS].sort());
  });

  it("are numbered from one sequence across all processes of the node", async () => {
    const script = join(directory, "draw.ts");
    const kit = join(import.meta.dirname, "../src/bus/event-publisher.ts");
    writeFileSync(
      script,
      `import { SharedSequence } from ${JSON.stringify(kit)};
       const sequence = new SharedSequence(process.argv[2]);
       const drawn = Array.from({ length: 300 }, () => sequence.next());
       process.send(drawn);`,
    );
    const path = join(directory, "event-sequence");
    const children = [1, 2, 3].map(() => fork(script, [path]));
    const drawn = await Promise.all(
      children.map(async (child) => ((await once(child, "message")) as [number[]])[0]),
    );
    const all = drawn.flat().sort((left, right) => left - right);
    expect(all).toEqual(Array.from({ length: 900 }, (_value, index) => index + 1));
    for (const list of drawn) expect(list).toEqual([...list].sort((left, right) => left - right));
    expect(readFileSync(path)).toHaveLength(900);
  });
});
