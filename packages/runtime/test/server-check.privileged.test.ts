import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { until } from "@quorate/testing";
import { expect, it, onTestFinished } from "vitest";
import { checkServer } from "../src/bus/server-check.ts";
import { Bus, createLogger } from "../src/index.ts";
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
