import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect, it, onTestFinished } from "vitest";
import { MigrationConnections } from "../../src/hypervisor/migration-connections.ts";
import { VethPair } from "../namespaces.ts";

const HOST = "127.0.0.1";
/** For each port on its input, it opens a connection whose receiver reads nothing. */
const STALLER = `const net = require("node:net");
  require("node:readline").createInterface({ input: process.stdin }).on("line", (port) =>
    net.createServer({ pauseOnConnect: true }).listen(+port, "${HOST}", () => {
      const socket = net.connect(+port, "${HOST}", () => console.log("open")).on("error", () => {});
      socket.write(Buffer.alloc(8e6));
    }))`;

it("resets the stalled connections of its own migrations, and none that may be another program's", async () => {
  const pair = new VethPair();
  // No local port may fall into the range of migrations.
  pair.inHost("sh", "-c", "echo 32768 40000 > /proc/sys/net/ipv4/ip_local_port_range");
  const staller = spawn("nsenter", [`--net=/run/netns/${pair.host}`, process.execPath, "-e", STALLER]);
  const end = Promise.withResolvers<void>();
  onTestFinished(() => {
    end.resolve();
    staller.kill();
    pair.remove();
  });
  const connections = new MigrationConnections(pair.context);
  const open = async (...ports: number[]) => {
    for (const port of ports) {
      staller.stdin.write(`${port}\n`);
      await once(staller.stdout, "data");
    }
  };
  const begin = (name: string, port?: number) =>
    new Promise<void>((resolve) => {
      void connections.during(name, { host: HOST, port }, () => {
        resolve();
        return end.promise;
      });
    });

  await open(49_152);
  await Promise.all([begin("a"), begin("b")]);
  await open(49_153, 49_154);
  for (const name of ["a", "b"]) await connections.noteSending(name);
  await begin("unclear");
  await open(49_155, 49_156);
  await connections.noteSending("unclear");
  await begin("relayed", 49_215);
  await open(49_157, 49_215);
  await connections.noteSending("relayed");

  const reset = async () => {
    const left = await Promise.all(
      ["a", "unclear", "relayed"].map((name) => connections.resetIfStalled(name)),
    );
    const listing = pair.inHost("ss", "-Htn", "state", "established");
    const ports = [...listing.matchAll(/^0 +[1-9].*:(\d+) *$/gm)].map(([, port]) => port);
    return { unproven: left.map(({ length }) => length), ports: new Set(ports) };
  };
  await expect
    .poll(reset, { timeout: 15_000 })
    .toEqual({ unproven: [0, 2, 0], ports: new Set(["49152", "49155", "49156", "49157"]) });
});
