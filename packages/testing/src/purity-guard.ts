// Makes every call fail that would start a process, open a socket or need root in a pure test.
import childProcess from "node:child_process";
import dgram from "node:dgram";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import net from "node:net";

const FORBIDDEN: readonly [owner: object, methods: readonly string[]][] = [
  // spawn, exec, execFile and fork all end in this method.
  [childProcess.ChildProcess.prototype, ["spawn"]],
  [childProcess, ["spawnSync", "execSync", "execFileSync"]],
  [net.Server.prototype, ["listen"]],
  [net.Socket.prototype, ["connect"]],
  [dgram.Socket.prototype, ["bind"]],
  [fs, ["chown", "chownSync", "lchown", "lchownSync"]],
  [fs.promises, ["chown", "lchown"]],
  [process, ["setuid", "seteuid", "setgid", "setegid"]],
];

const attempts: Error[] = [];

export function forbidImpureCalls(): void {
  for (const [owner, methods] of FORBIDDEN) {
    for (const method of methods) Reflect.set(owner, method, () => refuse(method));
  }
  syncBuiltinESMExports();
}

/** Returns the refusals since the last call. The code under test may have caught them, so the test must fail afterwards. */
export function takeAttempts(): Error[] {
  return attempts.splice(0);
}

function refuse(method: string): never {
  const error = new Error(
    `A pure test called ${method}(). Name its file *.integration.test.ts, or *.privileged.test.ts if it needs root.`,
  );
  attempts.push(error);
  throw error;
}
