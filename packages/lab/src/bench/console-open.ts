import { spawn } from "node:child_process";
import { once } from "node:events";
import { inNamespaces } from "../command.ts";
import type { BenchLab } from "./bench-lab.ts";
import type { Series } from "./series-types.ts";

const STREAM = "http://127.0.0.1:7405/api/v1/stream";
/** A node joins the view before its journal listens. */
const READ_STREAM = ["curl", "-sN", "--retry-connrefused", "--retry", "4", STREAM];

const opened = new WeakSet<BenchLab>();

/**
 * Wraps `take` so that a client reads the console's event stream on every host from the first sample on, as an open
 * page would.
 */
export function withConsoleOpen(take: Series["take"]): Series["take"] {
  return async (bench, round) => {
    await bench.waitForFullView();
    if (!opened.has(bench)) await Promise.all(bench.ids.map((id) => read(bench, id)));
    opened.add(bench);
    return take(bench, round);
  };
}

/**
 * Resolves at the stream's first data. The reader is not a process of the host, and it exits when the host's journal
 * does.
 */
async function read(bench: BenchLab, id: number): Promise<void> {
  const command = inNamespaces(bench.lab.host(id).init?.pid ?? 0, "network", READ_STREAM);
  const [file = "", ...rest] = command;
  const reader = spawn(file, rest, { stdio: ["ignore", "pipe", "ignore"] });
  const failed = once(reader, "exit").then(() => {
    throw bench.error(`the console of node-${id} does not answer`);
  });
  await Promise.race([once(reader.stdout, "data"), failed]);
  failed.catch(() => undefined);
  reader.stdout.resume();
}
