import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, it } from "vitest";
import { askHealthPort } from "../src/health-port.ts";

it("a health port that closes a connection is asked again, and one that is not open is not", async () => {
  let requests = 0;
  const server = createServer(({ socket }, response) => {
    requests += 1;
    if (requests === 1) socket.destroy();
    else if (requests === 2) socket.resetAndDestroy();
    else response.setHeader("connection", "close").end("up");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  expect(await askHealthPort(port, "/livez")).toEqual({ ok: true, text: "up" });
  await once(server.close(), "close");
  await expect(askHealthPort(port, "/livez")).rejects.toMatchObject({ cause: { code: "ECONNREFUSED" } });
});
