/**
 * Writes a file durably, and kills itself before system call number CALL: `killed-writer.ts PATH CONTENT KIND CALL`.
 * With `half` as CALL it dies in the middle of the write. That does not apply to slots, which the kernel writes a block
 * at a time. If it survives, it prints the number of calls.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const [path = "", content = "", kind = "sync", chosen = ""] = process.argv.slice(2);
let calls = 0;
let armed = false;

function die(): never {
  process.kill(process.pid, "SIGKILL");
  for (;;);
}

type Call = (...args: unknown[]) => unknown;

function watched(owner: Record<string, unknown>, name: string): void {
  const original = owner[name] as Call;
  owner[name] = function (this: unknown, ...args: unknown[]): unknown {
    if (!armed) return original.apply(this, args);
    if (String(calls) === chosen) die();
    calls += 1;
    if (chosen === "half" && name === "writeSync") {
      original.call(this, args[0], (args[1] as Uint8Array).subarray(0, 10));
      die();
    }
    if (chosen === "half" && name === "writeFile") {
      void (original.call(this, String(args[0]).slice(0, 10)) as Promise<void>).then(die);
      return new Promise(() => {});
    }
    const result = original.apply(this, args);
    if (!(result instanceof Promise) || name !== "open") return result;
    return result.then((handle: Record<string, unknown>) => {
      watchHandle(handle);
      return handle;
    });
  };
}

function watchHandle(handle: Record<string, unknown>): void {
  for (const name of ["chmod", "writeFile", "sync", "close"]) watched(handle, name);
}

const sync = fs as unknown as Record<string, unknown>;
const promises = fs.promises as unknown as Record<string, unknown>;
for (const name of [
  "openSync",
  "fstatSync",
  "writeSync",
  "fsyncSync",
  "fdatasyncSync",
  "closeSync",
  "renameSync",
])
  watched(sync, name);
for (const name of ["open", "rename"]) watched(promises, name);
syncBuiltinESMExports();

const { writeStateFile, writeStateFileSync } = await import("../src/storage/state-file.ts");
const { TwoSlotStateFile } = await import("../src/storage/state-slots.ts");
const slots = new TwoSlotStateFile(path);
if (kind === "slots") slots.write({ term: 1, note: "the old one" });
armed = true;
if (kind === "slots") slots.write({ term: 2, note: content });
else if (kind === "sync") writeStateFileSync(path, { term: 2, note: content });
else await writeStateFile(path, { term: 2, note: content });
armed = false;
process.stdout.write(String(calls));
