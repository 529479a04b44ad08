import { setTimeout as delay } from "node:timers/promises";
import {
  snapshotOver,
  locateNode,
  queryJournal,
  vmList,
  openBus,
  type NodeDirs,
  recentAnswers,
  statusOf,
} from "@quorate/queries";
import { EVENT_DOMAINS, EventEnvelopeSchema, eventSubject } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { type Output, colorsFor } from "../../output.ts";
import type { TopEvent } from "./event-lines.ts";
import { topText } from "./screen.ts";

const POLL_MS = 1000;
const RETAINED_EVENTS = 200;
/** The size used without a terminal: wide enough for most lines, and long enough for all rows. */
const UNBOUNDED_SIZE = { columns: 200, rows: 1000 };

/** In raw mode Ctrl-C arrives as a key and not as a signal. */
const QUIT = ["q", "Q", "\u0003"];

const ENTER = "\u001b[?1049h\u001b[?25l";
const LEAVE = "\u001b[?25h\u001b[?1049l";

/** Shows the whole cluster on one screen until `q` is pressed. Without a terminal it prints the screen once. */
export async function showTop(paths: NodeDirs, output: Output): Promise<void> {
  const where = locateNode(paths);
  const journal = await queryJournal(where, { limit: RETAINED_EVENTS }).catch(() => ({ rows: [] }));
  const events: TopEvent[] = journal.rows.filter(({ weight }) => weight !== "detail");
  let bus: Bus | null = null;
  /** Returns null while nats-server is down. The screen is then drawn from the node's files. */
  const connected = async (): Promise<Bus | null> => {
    if (bus !== null) return bus.connected ? bus : null;
    bus = await openBus(where).catch(() => null);
    for (const domain of bus === null ? [] : EVENT_DOMAINS) {
      bus?.subscribe(eventSubject(where.clusterName, "*", domain, "*"), EventEnvelopeSchema, (event) => {
        const { message } = event.data;
        events.push({ wallMs: Date.parse(event.time), node: Number(event.nodeid), message });
        events.splice(0, events.length - RETAINED_EVENTS);
      });
    }
    return bus;
  };
  const askOther = recentAnswers();
  const draw = async (size: typeof UNBOUNDED_SIZE) => {
    const snapshot = await snapshotOver(await connected(), where, { askOther });
    const around = snapshot.machines?.value ?? null;
    const machines = around === null ? null : vmList(around);
    return topText({ status: statusOf(snapshot), machines, events }, size, colorsFor(output));
  };
  if (!output.isTerminal) {
    output.write(`${await draw(UNBOUNDED_SIZE)}\n`);
    return;
  }
  const end = untilQuit();
  output.write(ENTER);
  try {
    for (let isOver = false; !isOver;) {
      // A serial terminal may report a size of 0.
      const columns = Math.max(process.stdout.columns, 40);
      const rows = Math.max(process.stdout.rows, 12);
      // Clearing only the rest of each line avoids flicker, and leaves nothing of the previous frame.
      const text = (await draw({ columns, rows })).replaceAll("\n", "\u001b[K\n");
      output.write(`\u001b[H${text}\u001b[K\u001b[J`);
      isOver = await Promise.race([end, delay(POLL_MS, false)]);
    }
  } finally {
    output.write(LEAVE);
  }
}

/** Resolves on `q`, Ctrl-C or a signal. */
function untilQuit(): Promise<boolean> {
  return new Promise((resolve) => {
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.once(signal, () => resolve(true));
    if (!process.stdin.isTTY) return;
    process.stdin.setRawMode(true);
    process.stdin.on("data", (keys: Buffer) => {
      if (QUIT.some((key) => keys.includes(key))) resolve(true);
    });
  });
}
