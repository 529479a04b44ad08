import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createConnection, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import { createClusterCertificate, createLogger, KEY_FILES, writeRunFileSync } from "@quorate/runtime";
import { freePort } from "@quorate/runtime/test/free-port";
import { afterAll, beforeAll, expect, it } from "vitest";
import { AddressListener } from "../src/address-listener.ts";
import { ConsoleLoader } from "../src/console-loader.ts";

const ADDRESS = "127.0.0.1";
/** The timeout is long because the first reconciliation loads the server. */
const POLL_OPTIONS = { timeout: 20_000 };
const pairs = {
  cluster: createClusterCertificate("cluster", [ADDRESS]),
  bought: createClusterCertificate("bought", [ADDRESS]),
  renewed: createClusterCertificate("renewed", [ADDRESS]),
};

let directory: string;
let port: number;
let listener: AddressListener;

function put(name: string, content: string): void {
  writeFileSync(join(directory, name), content);
}

/**
 * Returns the issuer of the certificate that the server presents, or the error if no test CA verifies it for that
 * address.
 */
function signer(): Promise<string> {
  const ca = Object.values(pairs).map(({ caPem }) => caPem);
  return new Promise((resolve) => {
    const socket = connect({ host: ADDRESS, port, ca }, () => {
      resolve(String(socket.getPeerCertificate().issuer.CN));
      socket.destroy();
    });
    socket.on("error", (error) => resolve(error.message));
  });
}

/** Like `signer`, but triggers a reconciliation of the listeners first. */
async function signerNow(): Promise<string> {
  listener.reconcile();
  return signer();
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "quorate-address-listener-"));
  mkdirSync(join(directory, "run"));
  port = await freePort();
  writeRunFileSync(
    join(directory, "run", "console.json"),
    { port, addresses: [ADDRESS, "10.255.0.1"] },
    0o600,
  );
  const paths = { runDir: join(directory, "run"), stateDir: directory, keysDir: directory };
  const console = new ConsoleLoader({
    ...paths,
    authkeyFile: join(directory, "authkey"),
    record: () => undefined,
  });
  listener = new AddressListener(
    paths,
    console,
    createLogger({ service: "journal", node: 4, level: "error" }),
  );
});
afterAll(async () => {
  await listener.close();
  rmSync(directory, { recursive: true, force: true });
});

it("presents the operator's certificate once both files match, and each renewal, without a restart", {
  timeout: 60_000,
}, async () => {
  put(KEY_FILES.certificate, pairs.cluster.certificatePem);
  put(KEY_FILES.key, pairs.cluster.keyPem);
  await expect.poll(signerNow, POLL_OPTIONS).toBe("cluster authority");
  put("console.crt", pairs.bought.certificatePem);
  // This runs twice, because the first reconciliation may have started before the file existed.
  await signerNow();
  expect(await signerNow()).toBe("cluster authority");
  // The cluster's certificate is replaced meanwhile.
  for (const pair of [pairs.renewed, pairs.cluster]) {
    put(KEY_FILES.certificate, pair.certificatePem);
    put(KEY_FILES.key, pair.keyPem);
    await expect
      .poll(signerNow, POLL_OPTIONS)
      .toBe(pair === pairs.cluster ? "cluster authority" : "renewed authority");
  }
  put("console.key", pairs.bought.keyPem);
  await expect.poll(signerNow, POLL_OPTIONS).toBe("bought authority");
  put("console.key", pairs.renewed.keyPem);
  await signerNow();
  expect(await signerNow()).toBe("bought authority");
  put("console.crt", pairs.renewed.certificatePem);
  await expect.poll(signerNow, POLL_OPTIONS).toBe("renewed authority");
  rmSync(join(directory, "console.crt"));
  rmSync(join(directory, "console.key"));
  await expect.poll(signerNow, POLL_OPTIONS).toBe("cluster authority");
});

it("drops only the flooding address's connections at ten times its limit", { timeout: 60_000 }, async () => {
  const open = async (localAddress: string) => {
    const socket = createConnection({ host: ADDRESS, port, localAddress }).on("error", () => {});
    await once(socket.resume(), "connect");
    return socket;
  };
  const slowUser = await open("127.0.0.2");
  const flood: Socket[] = [];
  for (let count = 0; count < 1280; count += 1) flood.push(await open("127.0.0.3"));
  expect(await signer()).toBe("cluster authority");
  await expect.poll(() => flood.filter(({ closed }) => !closed).length, POLL_OPTIONS).toBeLessThan(128);
  expect(slowUser.closed).toBe(false);
  // No client may take for ever over its handshake.
  await once(slowUser, "close");
  for (const socket of flood) socket.destroy();
});
