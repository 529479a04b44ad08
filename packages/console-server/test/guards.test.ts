import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { AccessTokens } from "../src/access-tokens.ts";
import { createApp } from "../src/app.ts";
import type { Backend } from "../src/backend.ts";
import { callerOf } from "../src/guards.ts";
import { RunningConfig } from "../src/running-config.ts";

const CONFIGURATION = `totem {
version: 2
cluster_name: test
}
nodelist {
node {
ring0_addr: 10.0.0.4
nodeid: 4
}
}
console {
token {
name: deploy
role: operator
fingerprint: ${createHash("sha256").update("secret").digest("hex")}
}
}
`;

it.each([
  ["127.0.0.1", 200],
  ["::ffff:127.0.0.1", 200],
  ["::1", 200],
  ["10.0.0.7", 401],
  ["fd00::1", 401],
])("answers a token that comes from %s without TLS with %i", async (remoteAddress, status) => {
  const stateDir = mkdtempSync(join(tmpdir(), "quorate-guards-"));
  onTestFinished(() => rmSync(stateDir, { recursive: true }));
  mkdirSync(join(stateDir, "config"));
  writeFileSync(join(stateDir, "config", "running.conf"), CONFIGURATION);
  const app = createApp().decorate("backend", {
    tokens: new AccessTokens(new RunningConfig(stateDir)),
  } as Backend);
  app.get("/", callerOf);
  const headers = {
    authorization: "Bearer secret",
    "x-forwarded-proto": "https",
    "x-forwarded-for": "127.0.0.1",
  };
  expect((await app.inject({ url: "/", remoteAddress, headers })).statusCode).toBe(status);
});
