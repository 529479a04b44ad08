/** Runs the shipped webhook example as a user would. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { killGroup } from "../../src/command.ts";
import type { Lab } from "../../src/index.ts";
import { LIMIT_MS } from "../product-lab.ts";
import { ROOT } from "../stand-in-plan.ts";

const PORT = 8099;
/** A server that prints each posted body as a line. */
const RECEIVER = `require("http").createServer((asked, answer) => {
  asked.on("data", (body) => console.log(String(body))).on("end", () => answer.end());
}).listen(${PORT}, "127.0.0.1", () => console.log("ready"));`;

/**
 * Starts the webhook and a receiver. The returned function waits for a notification that contains the given text, then
 * stops both.
 */
export async function startWebhook(lab: Lab, host: number): Promise<(text: string) => Promise<void>> {
  const example = readFileSync(join(ROOT, "deploy/monitoring/webhook.mjs"), "utf8");
  const receiver = lab.spawn(host, ["node", "--eval", RECEIVER]);
  // Code passed to --eval resolves the NATS client from the working directory.
  const start = `cd ${join(ROOT, "packages/lab")} && HOOK=http://127.0.0.1:${PORT}/ exec node --input-type=module --eval "$0"`;
  const hook = lab.spawn(host, ["sh", "-c", start, example]);
  const programs = [receiver, hook];
  const signal = AbortSignal.timeout(LIMIT_MS);
  await Promise.all(programs.map(({ stdout }) => once(stdout ?? receiver, "data", { signal })));
  const received: string[] = [];
  const lines = createInterface({ input: receiver.stdout ?? process.stdin }).on("line", (line) =>
    received.push(line),
  );
  return async (text) => {
    while (!received.some((line) => line.includes(text))) await once(lines, "line", { signal });
    for (const { pid } of programs) killGroup(pid);
  };
}
