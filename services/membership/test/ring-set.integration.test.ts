import { createSocket } from "node:dgram";
import { once } from "node:events";
import { hostConfig } from "@quorate/corosync-conf";
import type { HostAddress, Logger } from "@quorate/runtime";
import { expect, it, onTestFinished } from "vitest";
import { RingSet } from "../src/net/ring-set.ts";
import { confOf } from "./lab-hosts.ts";

const silent = { info: () => {}, debug: () => {}, error: () => {} } as unknown as Logger;

function on(interfaceName: string, address: string): HostAddress {
  return { interfaceName, family: 4, address, prefixLength: 8 };
}

async function take(address: string, port: number | undefined): Promise<() => Promise<void>> {
  const socket = createSocket("udp4").bind(port, address);
  await once(socket, "listening");
  return () => new Promise((resolve) => socket.close(resolve));
}

it("retries a failed socket even if no address changed, and follows addresses that change", async () => {
  const read = hostConfig(confOf({ rings: 1, device: "eth1" }), "test");
  const nodes = read.nodes.map((node) => ({ ...node, addresses: [`127.0.78.${node.id}`] }));
  let hosts = [on("eth0", "127.0.78.2"), on("eth1", "127.0.79.2")];
  const ignore = () => {};
  const set = new RingSet(
    { ...read, nodes, transport: "udpu" },
    {
      self: 2,
      logger: silent,
      onDatagram: ignore,
      onProbe: ignore,
      onChange: ignore,
      addresses: () => hosts,
    },
  );
  onTestFinished(() => set.close());
  const devices = async () => {
    await set.reconcile();
    return set.observes.map(({ device }) => device);
  };
  const freeRing = await take("127.0.78.2", read.rings[0]?.mcastport);
  const freeProbes = await take("127.0.79.2", read.rings[0]?.mcastport);
  expect(await devices()).toEqual([]);
  await freeRing();
  expect(await devices()).toEqual(["eth0"]);
  await freeProbes();
  expect(await devices()).toEqual(["eth0", "eth1"]);
  hosts = [on("eth1", "127.0.79.2")];
  expect(await devices()).toEqual(["eth1"]);
});
