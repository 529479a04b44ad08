import { hostConfig } from "@quorate/corosync-conf";
import type { HostAddress, Logger } from "@quorate/runtime";
import { afterEach, describe, expect, it } from "vitest";
import { ProbeSet, probeBinding } from "../src/net/probe-set.ts";
import { confOf } from "./lab-hosts.ts";

const silent = { info: () => {}, debug: () => {} } as unknown as Logger;

function on(interfaceName: string, address: string): HostAddress {
  const family = address.includes(":") ? 6 : 4;
  return { interfaceName, family, address, prefixLength: family === 4 ? 8 : 64 };
}

describe("the address for probes", () => {
  const config = hostConfig(confOf({ rings: 1, device: "eth1" }), "test");

  it.each([
    ["the link-local address, which nobody has to configure", ["10.78.0.4", "fe80::4"], "fe80::4%eth1"],
    ["else one that the host has there", ["10.78.0.4"], "10.78.0.4"],
    ["never the cluster address, which moves away", ["10.78.0.100"], undefined],
    ["nowhere without an address", [], undefined],
  ])("%s", (_, addresses, wanted) => {
    const hosts = [on("eth0", "10.77.0.4"), ...addresses.map((address) => on("eth1", address))];
    expect(probeBinding(config, "eth1", hosts)?.address).toBe(wanted);
  });
});

describe("sockets for probes", () => {
  const sets: ProbeSet[] = [];
  afterEach(() => {
    for (const set of sets.splice(0)) set.close();
  });

  const open = async (address: string, heard: string[]) => {
    const set = new ProbeSet({
      logger: silent,
      onDatagram: (datagram, device) => heard.push(`${device} ${datagram.toString()}`),
    });
    sets.push(set);
    const config = hostConfig(confOf({ rings: 1, device: "lo" }), "test");
    await set.reconcile(config, [], [on("lo", address)]);
    return { set, config };
  };

  it("carry a probe from host to host, and are closed where a ring runs", async () => {
    const heard: string[] = [];
    const { set: one, config } = await open("127.0.77.2", []);
    const { set: other } = await open("127.0.77.4", heard);
    expect(other.observes).toEqual([{ device: "lo", address: "127.0.77.4" }]);
    one.send("lo", Buffer.from("probe"), ["127.0.77.4"]);
    await expect.poll(() => heard).toEqual(["lo probe"]);
    await other.reconcile(config, ["lo"], [on("lo", "127.0.77.4")]);
    expect(other.observes).toEqual([]);
  });

  it("stay open when the address disappears with the carrier", async () => {
    const { set, config } = await open("127.0.77.2", []);
    await set.reconcile(config, [], []);
    expect(set.observes).toHaveLength(1);
  });
});
