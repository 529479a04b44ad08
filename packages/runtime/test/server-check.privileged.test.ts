import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { until } from "@quorate/testing";
import { expect, it, onTestFinished } from "vitest";
import { checkServer } from "../src/bus/server-check.ts";
import { Bus, createLogger, loopbackListener } from "../src/index.ts";
import { freePort } from "./free-port.ts";
import { credentials, NatsFixture, plainConf } from "./nats-fixture.ts";

/** Greets like a nats-server, and prints a line for each connection with what it has received. */
const OTHER_SERVER = `$| = 1; $SIG{PIPE} = "IGNORE";
  my $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:$ARGV[0]", Listen => 5, ReuseAddr => 1);
  while (my $client = $server->accept) { print $client qq(INFO {"auth_required":true}\\r\\n); print "got ", scalar(<$client>), "\\n" }`;

it("gives another user's program on the bus's port no password, and connects once the server is back", async () => {
  const port = await freePort();
  const args = ["-MIO::Socket::INET", "-e", OTHER_SERVER, String(port)];
  const other = spawn("perl", args, { uid: 65_534, gid: 65_534, cwd: "/" });
  onTestFinished(() => void other.kill());
  let heard = "";
  other.stdout.setEncoding("utf8").on("data", (text: string) => (heard += text));
  const bus = new Bus({
    credentials: { ...credentials(port), serverUsers: [0] },
    clusterName: "VMmanager",
    nodeId: 2,
    name: "test",
    logger: createLogger({ service: "test", node: 2, level: "silent" }),
  });
  onTestFinished(() => bus.close());
  await until("three attempts", () => heard.split("got").length > 3);
  expect(heard).not.toContain("secret");

  other.kill();
  await once(other, "exit");
  const server = new NatsFixture(plainConf(port));
  onTestFinished(() => server.remove());
  await server.start();
  await until("connected", () => bus.connected);
});

it("notices a listener that was replaced while the connection was made", async () => {
  const port = await freePort();
  const listen = async () => {
    const server = createServer((socket) => socket.destroy());
    await once(server.listen(port, "127.0.0.1"), "listening");
    return server;
  };
  const first = await listen();
  const confirm = await checkServer({ ...credentials(port), serverUsers: [0] });
  confirm();
  await once(first.close(), "close");
  const second = await listen();
  onTestFinished(() => void second.close());
  expect(confirm).toThrow("replaced");
});

it("finds each listener and its user among many", async () => {
  const servers = Array.from({ length: 600 }, () => createServer().listen(0, "127.0.0.1"));
  onTestFinished(() => servers.forEach((server) => void server.close()));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const listed = readFileSync("/proc/net/tcp", "utf8");
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  const place = (port: number) => listed.indexOf(`0100007F:${port.toString(16).toUpperCase()} 00000000:0000`);
  const [first = 0, ...others] = ports.toSorted((left, right) => place(left) - place(right));
  for (const port of [first, others.at(-1) ?? 0]) {
    const inode = listed.slice(place(port)).split(/\s+/)[8];
    expect(loopbackListener(port)).toEqual({ uid: 0, inode });
  }
  const port = await freePort();
  expect(loopbackListener(port)).toBeNull();
  const args = ["-MIO::Socket::INET", "-e", OTHER_SERVER, String(port)];
  const other = spawn("perl", args, { uid: 65_534, gid: 65_534, cwd: "/" });
  onTestFinished(() => void other.kill());
  await until("the other user's listener", () => loopbackListener(port)?.uid === 65_534);
});
