import { issuerForEach, withCommandLine } from "@quorate/runtime";
import { describe, expect, it } from "vitest";
import { sendInWindow } from "../../src/commands/vm/request-window.ts";
import { withProgressBar } from "../../src/progress-bar.ts";

describe("the requests of vm define", () => {
  /** Returns how many requests were open when each was sent, to a node that takes `eachMs` for one after the other. */
  async function openRequests(eachMs: number) {
    const open: number[] = [];
    const answers: (() => void)[] = [];
    let nowMs = 0;
    const send = () =>
      new Promise<"answered">((resolve) => {
        open.push(answers.push(() => resolve("answered")));
      });
    const sending = sendInWindow(Array.from({ length: 300 }), send, () => nowMs);
    while (answers.length > 0) {
      nowMs += eachMs;
      answers.shift()?.();
      await new Promise(setImmediate);
    }
    await sending;
    return open;
  }

  it("are sent 64 at a time to a quick node", async () => {
    const open = await openRequests(10);
    expect([open.length, Math.max(...open)]).toEqual([300, 64]);
  });

  it.each([100, 300, 700])(
    "wait less than their limit at a node that takes %d ms for each",
    async (eachMs) => {
      expect(Math.max(...(await openRequests(eachMs))) * eachMs).toBeLessThan(15_000);
    },
  );

  it("name their own file as the command, if the whole line is too long", async () => {
    const commandOf = (count: number) => {
      const files = Array.from({ length: count }, (_, index) => `w${index}.xml`);
      return withCommandLine(["vm", "define", ...files, "--stopped"], () =>
        Promise.resolve(issuerForEach(files, {})("w1.xml").command),
      );
    };
    expect(await commandOf(2)).toBe("quorate vm define w0.xml w1.xml --stopped");
    expect(await commandOf(1000)).toBe("quorate vm define --stopped w1.xml and 999 more");
  });
});

it("a progress bar is drawn only on a terminal without --json, and is removed after an error too", async () => {
  const drawn = async (isTerminal: boolean, json: boolean) => {
    const written: string[] = [];
    const write = (text: string) => void written.push(text);
    const failing = withProgressBar({ write, writeError: write, isTerminal }, { json }, (show) => {
      show(1, 3);
      return Promise.reject(new Error("lost"));
    });
    await expect(failing).rejects.toThrow("lost");
    return written;
  };
  expect(await drawn(true, false)).toEqual([
    "\r\u001b[K[##########....................] 1 of 3",
    "\r\u001b[K",
  ]);
  expect([await drawn(false, false), await drawn(true, true)]).toEqual([[], []]);
});
