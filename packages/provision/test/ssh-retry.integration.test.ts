import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { Connections } from "../src/ssh/ssh.ts";
import { temporaryDirectory } from "@quorate/testing";

/** Connects through an `ssh` that fails with this message the first time. Nothing is sent anywhere. */
async function connectAfter(stderr: string) {
  const directory = temporaryDirectory();
  const calls = join(directory, "calls");
  const script = `#!/bin/sh
# With another port, loopback counts as a remote host.
if [ "$1" = -G ]; then echo port 2222; exit; fi
echo >> ${calls}
if [ "$(wc -l < ${calls})" = 1 ]; then echo '${stderr}' >&2; exit 255; fi
echo uid=0
`;
  writeFileSync(join(directory, "ssh"), script, { mode: 0o755 });
  vi.stubEnv("PATH", `${directory}:${process.env["PATH"]}`);
  const connections = new Connections();
  onTestFinished(() => {
    connections.abandon();
    vi.unstubAllEnvs();
    rmSync(directory, { recursive: true });
  });
  const [end] = await connections.reach(["127.0.0.1"], false);
  return { isReached: !(end instanceof QuorateError), attempts: readFileSync(calls, "utf8").length };
}

describe("an ssh connection", () => {
  const DROPPED = "kex_exchange_identification: Connection closed by remote host";

  it("is opened again when a busy sshd has dropped it", async () => {
    expect(await connectAfter(DROPPED)).toEqual({ isReached: true, attempts: 2 });
  });

  it("is not opened again when a jump host cannot reach the target", async () => {
    const stderr = `channel 0: open failed: connect failed: No route to host ${DROPPED}`;
    expect(await connectAfter(stderr)).toEqual({ isReached: false, attempts: 1 });
  });
});
