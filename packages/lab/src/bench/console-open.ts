import { spawn } from "node:child_process";
import { once } from "node:events";
import { inNamespaces } from "../command.ts";
import type { BenchLab } from "./bench-lab.ts";
import type { Series } from "./series-shape.ts";

const STREAM = "http://127.0.0.1:7405/api/v1/stream";

const opened = new WeakSet<BenchLab>();

/** The same with a page of the console open on every host from the first sample on: somebody reads its stream there. */
export function withConsoleOpen(take: Series["take"]): Series["take"] {
  return async (bench, round) => {
    await bench.whole();
    if (!opened.has(bench)) await Promise.all(bench.ids.map((id) => read(bench, id)));
    opened.add(bench);
    return take(bench, round);
  };
}

/** Resolves when the console has begun to tell. The reader is no process of the host, and ends with its journal's. */
async function read(bench: BenchLab, id: number): Promise<void> {
  const command = inNamespaces(bench.lab.host(id).init?.pid ?? 0, "network", ["curl", "-sN", STREAM]);
  const [file = "", ...rest] = command;
  const reader = spawn(file, rest, { stdio: ["ignore", "pipe", "ignore"] });
  const failed = once(reader, "exit").then(() => {
    throw bench.stuck(`the console of node-${id} does not answer`);
  });
  await Promise.race([once(reader.stdout, "data"), failed]);
  failed.catch(() => undefined);
  reader.stdout.resume();
}
