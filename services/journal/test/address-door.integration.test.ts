import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import { createClusterCertificate, createLogger, KEY_FILES, writeRunFileSync } from "@quorate/runtime";
import { freePort } from "@quorate/runtime/test/free-port";
import { afterAll, beforeAll, expect, it } from "vitest";
import { AddressDoor } from "../src/address-door.ts";
import { ConsoleDoor } from "../src/console-door.ts";

const ADDRESS = "127.0.0.1";
/** The first look loads the server. */
const PATIENCE = { timeout: 20_000 };
const pairs = {
  cluster: createClusterCertificate("cluster", [ADDRESS]),
  bought: createClusterCertificate("bought", [ADDRESS]),
  renewed: createClusterCertificate("renewed", [ADDRESS]),
};

let directory: string;
let port: number;
let door: AddressDoor;

function put(name: string, content: string): void {
  writeFileSync(join(directory, name), content);
}

/** Who signed the certificate that a client is shown, if he can trust any of them for that address. */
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

/** After a look of the door. */
async function signerNow(): Promise<string> {
  door.look();
  return signer();
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "quorate-address-door-"));
  mkdirSync(join(directory, "run"));
  port = await freePort();
  writeRunFileSync(
    join(directory, "run", "console.json"),
    { port, addresses: [ADDRESS, "10.255.0.1"] },
    0o600,
  );
  const places = { runDir: join(directory, "run"), stateDir: directory, keysDir: directory };
  const console = new ConsoleDoor({
    ...places,
    authkeyFile: join(directory, "authkey"),
    record: () => undefined,
  });
  door = new AddressDoor(places, console, createLogger({ service: "journal", node: 4, level: "error" }));
});
afterAll(async () => {
  await door.close();
  rmSync(directory, { recursive: true, force: true });
});

it("shows the operator's own certificate as soon as it is whole, and each renewal of it, without a restart", {
  timeout: 60_000,
}, async () => {
  put(KEY_FILES.certificate, pairs.cluster.certificatePem);
  put(KEY_FILES.key, pairs.cluster.keyPem);
  await expect.poll(signerNow, PATIENCE).toBe("cluster authority");
  put("console.crt", pairs.bought.certificatePem);
  // Twice: the first look may have begun before the file was there.
  await signerNow();
  expect(await signerNow()).toBe("cluster authority");
  put("console.key", pairs.bought.keyPem);
  await expect.poll(signerNow, PATIENCE).toBe("bought authority");
  put("console.key", pairs.renewed.keyPem);
  await signerNow();
  expect(await signerNow()).toBe("bought authority");
  put("console.crt", pairs.renewed.certificatePem);
  await expect.poll(signerNow, PATIENCE).toBe("renewed authority");
  rmSync(join(directory, "console.crt"));
  rmSync(join(directory, "console.key"));
  await expect.poll(signerNow, PATIENCE).toBe("cluster authority");
});
