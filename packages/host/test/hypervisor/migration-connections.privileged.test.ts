import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect, it, onTestFinished } from "vitest";
import { resetIfStalled } from "../../src/hypervisor/migration-connections.ts";
import { VethPair } from "../namespaces.ts";

const HOST = "127.0.0.1";
/** For each port on its input, it opens a connection whose receiver reads nothing. */
const STALLER = `const net = require("node:net");
  require("node:readline").createInterface({ input: process.stdin }).on("line", (port) =>
    net.createServer({ pauseOnConnect: true }).listen(+port, "${HOST}", () => {
      const socket = net.connect(+port, "${HOST}", () => console.log("open")).on("error", () => {});
      socket.write(Buffer.alloc(8e6));
    }))`;

it("resets the stalled connection of a migration, and not that of another program to the same host", async () => {
  const pair = new VethPair();
  // No local port may fall into the range of migrations.
  pair.inHost("sh", "-c", "echo 32768 40000 > /proc/sys/net/ipv4/ip_local_port_range");
  const staller = spawn("nsenter", [`--net=/run/netns/${pair.host}`, process.execPath, "-e", STALLER]);
  onTestFinished(() => {
    staller.kill();
    pair.remove();
  });
  for (const port of [49_152, 49_215]) {
    staller.stdin.write(`${port}\n`);
    await once(staller.stdout, "data");
  }
  const portsAfterReset = async () => {
    await resetIfStalled(pair.context, { address: HOST, port: 49_215 }, 300);
    const listing = pair.inHost("ss", "-Htn", "state", "established");
    return [...listing.matchAll(/^0 +[1-9].*:(\d+) *$/gm)].map(([, port]) => port);
  };
  await expect.poll(portsAfterReset, { timeout: 15_000 }).toEqual(["49152"]);
});
