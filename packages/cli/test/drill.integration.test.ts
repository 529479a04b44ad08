import { appendFileSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { join } from "node:path";
import { until, temporaryDirectory } from "@quorate/testing";
import { type Drill, storeDrill, storedDrills } from "@quorate/runtime";
import { afterEach, describe, expect, it } from "vitest";
import { handOverLine } from "../src/commands/drill/drill-text.ts";
import { PortProbe } from "../src/commands/drill/port-probe.ts";
import { ResponseLog } from "../src/commands/drill/response-log.ts";

function heardAt(...times: number[]): ResponseLog {
  const responses = new ResponseLog();
  for (const time of times) responses.answered(time);
  return responses;
}

describe("the longest gap in a response log", () => {
  it("is the longest time between two responses that ends in the window", () => {
    const responses = heardAt(0, 500, 520, 540, 900, 920);
    expect(responses.longestMs(510, 930)).toBe(360);
    expect(responses.longestMs(910, 930)).toBe(20);
  });

  it("counts in full if it began before the window and has not ended", () => {
    expect(heardAt(0, 20).longestMs(100, 400)).toBe(380);
  });

  it("is null if there never was a response", () => {
    expect(heardAt().longestMs(0, 1000)).toBeNull();
  });
});

describe("a port probe", () => {
  let server: Server | undefined;
  let probe: PortProbe | undefined;
  afterEach(() => {
    probe?.stop();
    server?.close();
  });

  const listening = async (port: number): Promise<number> => {
    server = createServer((socket) => socket.destroy());
    await new Promise<void>((resolve) => {
      server?.listen(port, "127.0.0.1", resolve);
    });
    const address = server.address();
    return typeof address === "object" && address !== null ? address.port : 0;
  };

  it("distinguishes a service that is down from an address that is down", async () => {
    const port = await listening(0);
    probe = new PortProbe("127.0.0.1", port);
    const { address, service } = probe;
    await until("the service", () => service.hasAnsweredSince(0));
    server?.close();
    const closedMs = performance.now();
    await until("a refusal", () => address.hasAnsweredSince(closedMs + 100));
    await listening(port);
    const openedMs = performance.now();
    await until("the service again", () => service.hasAnsweredSince(openedMs));
    const away = service.longestMs(closedMs, performance.now()) ?? 0;
    expect(away).toBeGreaterThanOrEqual(100);
    expect(address.longestMs(closedMs, performance.now())).toBeLessThan(away);
  });
});

const DRILL: Drill = {
  at: "2026-11-22T10:15:03.123Z",
  seenFrom: 8,
  handOvers: [
    {
      from: 2,
      to: 4,
      tookMs: 61,
      isBack: true,
      away: [{ address: "172.31.223.100", addressMs: 60, port: 1500, serviceMs: 2310 }],
    },
  ],
};

describe("drill results", () => {
  it("are stored, and a truncated line is skipped", () => {
    const directory = temporaryDirectory();
    expect(storedDrills(directory)).toEqual([]);
    storeDrill(directory, DRILL);
    appendFileSync(join(directory, "drills.jsonl"), '{"at":"2026\n');
    storeDrill(directory, { ...DRILL, seenFrom: 2 });
    expect(storedDrills(directory)).toEqual([DRILL, { ...DRILL, seenFrom: 2 }]);
  });

  it("are formatted as one line", () => {
    const [handOver] = DRILL.handOvers;
    expect(handOver === undefined ? "" : handOverLine(handOver)).toMatch(
      /node 2\b.*node 4\b.* 61 ms.*172\.31\.223\.100\b.* 60 ms.*\b1500\b.* 2\.3 s/i,
    );
  });
});
