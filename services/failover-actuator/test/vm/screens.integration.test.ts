import { once } from "node:events";
import { rmSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import { SCREEN_CHUNK_BYTES } from "@quorate/contracts";
import { mentioning, temporaryDirectory, until } from "@quorate/testing";
import { malformed } from "@quorate/testing/malformed";
import * as fc from "fast-check";
import { describe, expect, it, onTestFinished } from "vitest";
import { HostScreens, SCREENS_LIMIT } from "../../src/vm/screen/host-screens.ts";
import { Pace } from "../../src/vm/screen/pace.ts";

const GREETING = "RFB 003.008\n";

/** A host on which vm1 runs, with a display that sends `first` to each client. */
async function hostWith(first: string | Buffer, abandonedMs?: number) {
  const directory = temporaryDirectory();
  const path = join(directory, "vnc");
  const clients: Socket[] = [];
  const server = createServer((socket) => {
    clients.push(socket);
    socket
      .on("error", () => undefined)
      .resume()
      .write(first);
  });
  await once(server.listen(path), "listening");
  const xml = `<domain><devices><graphics type='vnc' socket='${path}'/></devices></domain>`;
  const live = async (names: readonly string[]) => (names.includes("vm1") ? [{ name: "vm1", xml }] : []);
  const screens = new HostScreens(2, { live }, abandonedMs);
  onTestFinished(() => {
    screens.closeAll();
    server.close();
    rmSync(directory, { recursive: true });
  });
  return { screens, clients, server };
}

describe("a host's screens", () => {
  it("deliver all bytes in bounded parts, and leave unread ones with the display", async () => {
    const sent = Buffer.concat([Buffer.from(GREETING), Buffer.alloc(3_000_000, "picture")]);
    const { screens, clients } = await hostWith(sent);
    const id = await screens.open("vm1");
    clients[0]?.end();
    const parts: Buffer[] = [];
    for (let part = await screens.read(id); part !== null; part = await screens.read(id)) {
      if (parts.push(part) === 20) expect(clients[0]?.writableLength).toBeGreaterThan(0);
    }
    expect(Math.max(...parts.map(({ length }) => length))).toBe(SCREEN_CHUNK_BYTES);
    expect(Buffer.concat(parts).equals(sent)).toBe(true);
  });

  it("stay open while the picture is still, and then pass bytes both ways", async () => {
    const { screens, clients } = await hostWith(GREETING);
    const id = await screens.open("vm1");
    expect([String(await screens.read(id)), String(await screens.read(id))]).toEqual([GREETING, ""]);
    clients[0]?.pipe(clients[0]);
    await screens.write(id, Buffer.from("key"));
    expect(String(await screens.read(id))).toBe("key");
  });

  it("refuse a VM that is elsewhere, another program and a missing display", async () => {
    const { screens, server } = await hostWith("SSH-2.0\n");
    await expect(screens.open("vm2")).rejects.toMatchObject({ code: "MACHINE_NOT_RUNNING" });
    await expect(screens.open("vm1")).rejects.toMatchObject({ message: mentioning("another program") });
    await once(server.close(), "close");
    await expect(screens.open("vm1")).rejects.toMatchObject({ message: mentioning("ENOENT") });
  });

  it("refuse any greeting that is not VNC's, and keep no connection for it", async () => {
    const greetings = malformed(GREETING).filter(
      (bytes) => bytes.length > 0 && !String(bytes).startsWith("RFB "),
    );
    const isRefused = fc.property(greetings, async (greeting) => {
      const { screens, clients } = await hostWith(greeting);
      await expect(screens.open("vm1")).rejects.toThrow(mentioning("another program"));
      await until("the connection's end", () => clients[0]?.closed === true);
    });
    await fc.assert(isRefused, { numRuns: 25 });
  });

  it("are limited in number", async () => {
    const { screens } = await hostWith(GREETING);
    const [first = ""] = await Promise.all(Array.from({ length: SCREENS_LIMIT }, () => screens.open("vm1")));
    await expect(screens.open("vm1")).rejects.toMatchObject({ code: "ALREADY_RUNNING" });
    screens.close(first);
    await screens.open("vm1");
  });

  it("end when nobody reads them", async () => {
    const { screens, clients } = await hostWith(GREETING, 1500);
    const id = await screens.open("vm1");
    await until("the display has no client", () => clients[0]?.destroyed === true);
    expect(await screens.read(id)).toBeNull();
  });

  it("share one rate, which a pause does not raise", () => {
    const pace = new Pace();
    expect([40_000, 1, 1].map((bytes) => pace.book(bytes, 1000))).toEqual([0, 10, 12]);
    expect([40_000, 1].map((bytes) => pace.book(bytes, 9000))).toEqual([0, 10]);
  });
});
