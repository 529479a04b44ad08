/**
 * Runs twice in a VM that has the kernel's software watchdog: first as a process that is killed while it holds the
 * watchdog, then as the next process. It prints one line for each check that passed.
 */
import { rejects } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRealWatchdog } from "../src/index.ts";
import { monotonicNowUs } from "../src/tools/host-context.ts";
import { proveWatchdog } from "./watchdog-suite.ts";

const TIMEOUT_MS = 2000;
const context = { nowUs: monotonicNowUs };
const make = () => createRealWatchdog(context, { device: "/dev/watchdog", softdog: true });
const see = () => ({ armed: read("state") === "active", timeoutMs: Number(read("timeout")) * 1000 });

function read(name: string): string {
  return readFileSync(`/sys/class/watchdog/watchdog0/${name}`, "utf8").trim();
}

function print(text: string): void {
  process.stdout.write(`seen: ${text}\n`);
}

async function first(): Promise<void> {
  await proveWatchdog(make, see);
  print("proved");
  const hardwareAlone = createRealWatchdog(context, { device: "/dev/watchdog", softdog: false });
  await rejects(hardwareAlone.arm(5000), { code: "WATCHDOG_UNUSABLE" });
  print("refused");
  // The timeout is longer than the next process needs to start in this VM.
  await make().arm(60_000);
  process.kill(process.pid, "SIGKILL");
}

async function second(): Promise<void> {
  if (see().armed) print("outlives its process");
  const watchdog = make();
  await watchdog.arm(60_000);
  watchdog.disarm();
  if (!see().armed) print("taken over");
  await watchdog.arm(TIMEOUT_MS);
  const endUs = monotonicNowUs() + 2 * TIMEOUT_MS * 1000;
  const feeding = setInterval(() => {
    watchdog.feed();
    if (monotonicNowUs() < endUs) return;
    clearInterval(feeding);
    print("fed");
    // The process stays alive, but no longer feeds the watchdog.
    setInterval(() => {}, 1000);
  }, TIMEOUT_MS / 5);
}

await (process.argv[2] === "first" ? first() : second());
