import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, it } from "vitest";
import { refuseCopy } from "../src/new-address.ts";

it("refuses a new address only while another host answers at the stored one", async () => {
  const self = { id: 8, addresses: ["127.0.0.8"], prio: 1, replication: true, votes: 1 };
  const original = createServer((socket) => socket.destroy()).listen(0, "127.0.0.8");
  await once(original, "listening");
  const { port } = original.address() as AddressInfo;
  await expect(refuseCopy(self, port)).rejects.toMatchObject({ code: "ADDRESS_MISSING" });
  await once(original.close(), "close");
  await expect(refuseCopy(self, port)).resolves.toBeUndefined();
});
