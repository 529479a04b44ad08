import { once } from "node:events";
import { rmSync } from "node:fs";
import { connect, createServer, type Server } from "node:net";
import { join } from "node:path";
import { mentioning, temporaryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { newMigrationRelay } from "../../src/vm/migration/relay.ts";
import { MigrationTunnels } from "../../src/vm/migration/tunnel.ts";
import { configFor, VmSite } from "./support/vm-site.ts";

let site: VmSite;
let directory: string;
let libvirt: Server;
let ended: Promise<void>;

beforeEach(async () => {
  site = new VmSite();
  await site.start();
  directory = temporaryDirectory();
  let end: () => void = () => {};
  ended = new Promise((resolve) => {
    end = resolve;
  });
  // The fake libvirt echoes its input, and notices when the connection closes.
  libvirt = createServer((socket) => socket.on("close", end).pipe(socket));
  await new Promise<void>((resolve) => libvirt.listen(join(directory, "there"), resolve));
});
afterEach(async () => {
  libvirt.close();
  await site.remove();
  rmSync(directory, { recursive: true });
});

describe("the tunnel to another host's libvirt", () => {
  it("carries all bytes in order, only for the expected VM, and closes on both sides", async () => {
    const config = configFor([2, 4]);
    const [two, four] = [await site.host(2, config), await site.host(4, config)];
    two.components.tunnels.close();
    const there = new MigrationTunnels(
      two.bus,
      { runDir: directory },
      { expects: (vm, from) => vm === "vm1" && from === 4, admitDisks: async () => {} },
      [join(directory, "there")],
    );
    await two.bus.barrier();
    await expect(four.components.tunnels.open("vm2", 2)).rejects.toMatchObject({
      code: "MACHINE_BUSY",
      message: mentioning("node 2", "vm2", "node 4"),
    });
    const tunnel = await four.components.tunnels.open("vm1", 2);
    const sent = Buffer.alloc(300_000, "quorate ");
    const heard = await new Promise<Buffer>((resolve) => {
      const socket = connect(tunnel.path);
      const parts: Buffer[] = [];
      socket.on("data", (controller: Buffer) => {
        parts.push(controller);
        if (Buffer.concat(parts).length === sent.length) resolve(Buffer.concat(parts));
      });
      socket.write(sent);
    });
    expect(heard.equals(sent)).toBe(true);
    await tunnel.close();
    await ended;
    there.close();
  });

  it.each(["the other side has forgotten it", "the move is called off"])(
    "ends for a libvirt that waits for an answer when %s",
    async (what) => {
      const config = configFor([2, 4]);
      const [two, four] = [await site.host(2, config), await site.host(4, config)];
      two.components.tunnels.close();
      // This handler accepts the source but creates no channel, so a later `MigrationTunnels` does not know the tunnel.
      const handler = two.bus.serve("failover-actuator", "machine-receive", () => ({ port: 1 }));
      await two.bus.barrier();
      const tunnel = await four.components.tunnels.open("vm1", 2);
      handler.unsubscribe();
      const socket = connect(tunnel.path).resume();
      socket.write("open");
      const there = what.includes("forgotten")
        ? new MigrationTunnels(
            two.bus,
            { runDir: directory },
            { expects: () => true, admitDisks: async () => {} },
          )
        : null;
      if (there === null) four.components.tunnels.cancel("vm1");
      await once(socket, "close");
      await tunnel.close();
      there?.close();
    },
    20_000,
  );

  it("is refused if the target does not answer", async () => {
    const config = configFor([2, 4]);
    const [two, four] = [await site.host(2, config), await site.host(4, config)];
    two.components.tunnels.close();
    await two.bus.barrier();
    await expect(four.components.tunnels.open("vm1", 2)).rejects.toThrow("Node 2 does not answer.");
  });

  it("is refused if the target starts no relay for a migration that must be encrypted", async () => {
    const config = configFor([2, 4]);
    const [two, four] = [await site.host(2, config), await site.host(4, config)];
    two.components.tunnels.close();
    two.bus.serve("failover-actuator", "machine-receive", () => ({ port: 1 }));
    await two.bus.barrier();
    const opened = four.components.tunnels.open("vm1", 2, newMigrationRelay("127.0.0.1"));
    await expect(opened).rejects.toMatchObject({ code: "MIGRATION_REFUSED" });
  });
});
