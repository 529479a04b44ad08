import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { JOURNAL_LINE_LIMIT_BYTES, JOURNAL_SOCKET } from "@quorate/contracts";
import { JournalStore, readJournal } from "@quorate/journal-file";
import { bootId, createLogger, DecisionRecorder, DECISION_BUFFER_SIZE } from "@quorate/runtime";
import { until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { JournalSocket } from "../src/store/socket.ts";
import { Intake } from "../src/store/intake.ts";

let directory: string;
let path: string;
let gaps: string[];
const ends: Array<() => void> = [];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "journal-listener-"));
  path = join(directory, "journal.sqlite");
  gaps = [];
});
afterEach(() => {
  for (const end of ends.splice(0)) end();
  rmSync(directory, { recursive: true, force: true });
});

async function openJournal(only: "membership" | null = null): Promise<{
  journalSocket: JournalSocket;
  intake: Intake;
  close(): Promise<void>;
}> {
  const intake = new Intake(JournalStore.open(path).store, {
    node: 4,
    bootId: bootId(),
    open: () => JournalStore.open(path).store,
    onDisk: () => undefined,
    onGap: (_run, service, first, last) => gaps.push(`${service} ${first}-${last}`),
  });
  const journalSocket = new JournalSocket(
    intake,
    createLogger({ service: "test", node: 4, level: "silent" }),
    () => undefined,
    only,
  );
  await journalSocket.listen(join(directory, JOURNAL_SOCKET));
  const close = async () => {
    journalSocket.close();
    await intake.close();
  };
  return { journalSocket, intake, close };
}

function recorder(service = "membership"): DecisionRecorder {
  const made = new DecisionRecorder({ service, node: 4, runDir: directory });
  ends.push(() => made.close());
  return made;
}

const record = (from: DecisionRecorder, message: string) =>
  from.record({ reason: { code: "silent", message } });
const messages = () => readJournal(path, { limit: 100_000 }).map(({ message }) => message);

describe("sending decisions to the journal", () => {
  it("takes only membership's own decisions on its socket, and none of the audit trail", async () => {
    const { journalSocket, close } = await openJournal("membership");
    record(recorder("quorum-evaluator"), "Another service's.");
    await until("the other service is refused", () => journalSocket.refused > 0);
    ends.pop()?.();
    const asking = connect(join(directory, JOURNAL_SOCKET)).end('{"kind":"ask"}\n');
    expect(await text(asking)).toBe("");
    const own = recorder();
    record(own, "Its own.");
    await until("the journal has it", () => messages().length > 0);
    const { refused } = journalSocket;
    own.record({ reason: { code: "COMMAND_GIVEN", message: "Root's." } });
    await until("the audit record is refused", () => journalSocket.refused > refused);
    await close();
    expect(messages()).toEqual(["Its own."]);
  });

  it("writes a decision, and merges a reason with its event", async () => {
    const { close } = await openJournal();
    const from = recorder();
    from.setContext({ term: 3 });
    const reason = { code: "silent" as const, message: "Node 2 is silent.", facts: { node: 2 } };
    from.record({ reason });
    from.record({
      reason: { ...reason, facts: { node: 2, peer: 2 } },
      event: { name: "membership.peer_state_changed", id: "x", old: "joined", new: "failed", causeId: null },
    });
    await until("the journal has them", () => messages().length === 1);
    expect(readJournal(path, { limit: 9 })[0]).toMatchObject({
      event: "membership.peer_state_changed",
      term: 3,
      service: "membership",
      facts: { peer: 2 },
    });
    await close();
  });

  it("resends the decisions made while the journal was down, without duplicates", async () => {
    const from = recorder();
    for (let count = 1; count <= 5; count++) record(from, `early ${count}`);
    const first = await openJournal();
    await until("the journal has them", () => messages().length === 5);
    await first.close();
    for (let count = 1; count <= 5; count++) record(from, `between ${count}`);
    const second = await openJournal();
    await until("the journal has them", () => messages().length === 10);
    record(from, "late");
    await until("the journal has them", () => messages().length === 11);
    expect(new Set(messages()).size).toBe(11);
    expect(gaps).toEqual([]);
    await second.close();
  });

  it("reports a gap for decisions that fell out of the buffer", async () => {
    const from = recorder();
    for (let count = 1; count <= DECISION_BUFFER_SIZE + 7; count++) record(from, `${count}`);
    const { close } = await openJournal();
    await until("the journal has them", () => messages().length === DECISION_BUFFER_SIZE);
    expect(gaps).toEqual(["membership 1-7"]);
    await close();
  });

  it("stores a VM's change back, although it repeats a message", async () => {
    const { close } = await openJournal();
    const from = recorder();
    for (const message of ["as defined", "has vdb", "has vdb", "as defined"])
      from.record({ reason: { code: "VM_CHANGED", message, facts: { vm: "web1" } } });
    record(from, "last");
    await until("the journal has them", () => messages().includes("last"));
    expect(messages()).toEqual(["as defined", "has vdb", "as defined", "last"]);
    await close();
  });

  it("stores a burst of identical messages only once", async () => {
    const { close } = await openJournal();
    const from = recorder();
    for (let count = 0; count < 50; count++) record(from, "again and again");
    record(from, "other");
    await until("the journal has them", () => messages().includes("other"));
    expect(messages()).toEqual(["again and again", "other"]);
    await close();
  });

  it("disconnects a client that sends an invalid line", async () => {
    const { journalSocket, close } = await openJournal();
    for (const text of [
      "nonsense\n",
      '{"kind":"decision","decision":{}}\n',
      "x".repeat(JOURNAL_LINE_LIMIT_BYTES + 9),
    ]) {
      await new Promise<void>((resolve) => {
        const socket = connect(join(directory, JOURNAL_SOCKET));
        socket.on("error", () => undefined);
        socket.on("close", () => resolve());
        socket.write(text);
      });
    }
    expect(journalSocket.refused).toBe(3);
    await close();
  });

  it("does not block the sender when the journal does not read", () => {
    const from = recorder();
    for (let count = 0; count < 20_000; count++) record(from, `${count}`);
    expect(from.run).toContain("/membership/");
  });
});
