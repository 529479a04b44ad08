import { mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, expect, it } from "vitest";
import { monotonicNowUs } from "../src/tools/host-context.ts";
import { ToolSession } from "../src/tools/tool-session.ts";

/** A tool that starts slowly and echoes each line. It does not answer the line `wait`. */
const SLOW = `sleep 0.3; while read -r line; do [ "$line" != wait ] || exec sleep 60; echo "$line"; done`;

const findMarkerError = (text: string, mark: string) =>
  text.endsWith(`${mark}\n`) ? text.length - mark.length - 1 : undefined;

let session: ToolSession;

beforeEach(() => {
  session = new ToolSession(
    { nowUs: monotonicNowUs },
    {
      tool: "sh",
      arguments: ["-c", SLOW],
      findMarkerError,
    },
  );
});
afterEach(() => session.close());

it("gives a tool more time for its first line, and after one was too slow: the host may be busy", async () => {
  for (const limitMs of [100, 200]) {
    expect(await session.execute("first", 100)).toEqual({ kind: "answered", text: "first\n" });
    expect(await session.execute("wait", 100)).toMatchObject({
      kind: "lost",
      message: mentioning(`${limitMs} ms`, "killed"),
    });
  }
  expect(session.starts).toBe(2);
});

it("does not kill a tool whose answer arrived while this process was stalled", async () => {
  await session.execute("first", 100);
  const answer = session.execute("second", 100);
  // After this, the line has been written. Timers then fire before the next read.
  await new Promise((resolve) => setImmediate(resolve));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
  expect(await answer).toEqual({ kind: "answered", text: "second\n" });
});

it("replaces an urgent tool only when its successor is running", async () => {
  session = new ToolSession(
    { nowUs: monotonicNowUs },
    { tool: "sh", arguments: ["-c", SLOW], isUrgent: true, findMarkerError },
  );
  const echo = async () =>
    expect(await session.execute("line", 5000)).toEqual({ kind: "answered", text: "line\n" });
  for (let line = 0; line < 500; line++) await echo();
  const { pid } = session;
  await until("the successor is started", () => session.starts === 2);
  expect(session.pid).toBe(pid);
  await until(
    "the successor has taken over",
    async () => {
      await echo();
      return session.pid !== pid;
    },
    { intervalMs: 50 },
  );
  expect(session.starts).toBe(2);
});
