import { readClusterConfig } from "@quorate/corosync-conf";
import { describe, expect, it } from "vitest";
import type { HostFacts } from "../src/plan/inspect/facts.ts";
import { evaluateSpec, sshNamesOf } from "../src/index.ts";
import { readSshNames } from "../src/plan/ssh-names.ts";
import { runningHosts, stockHost, stockHosts, SPEC } from "./hosts.ts";

const withLibvirt = (facts: HostFacts): HostFacts => ({
  ...facts,
  units: { ...facts.units, libvirtd: { isThere: true, isActive: false, isEnabled: true } },
});
const oneWithLibvirt = stockHosts().set("b", withLibvirt(stockHost(2)));

describe("VM management after `up`", () => {
  it("is on if any host has libvirt, and off otherwise", () => {
    expect(evaluateSpec(SPEC, oneWithLibvirt).cluster?.config.machines?.libvirtTools).toBe("follow");
    expect(evaluateSpec(SPEC, stockHosts()).cluster?.config).not.toHaveProperty("machines");
  });

  it.each(["", "machines { }\n"])("gives a file that ends with %j the section once", (end) => {
    const read = readClusterConfig(
      `${evaluateSpec(SPEC, stockHosts()).cluster?.document}${end}`.trimEnd(),
      "given.conf",
    );
    if (!read.ok) throw new Error("the file is refused");
    const file = { name: "given.conf", document: read.document, config: read.config };
    expect(
      evaluateSpec({ ...SPEC, file }, oneWithLibvirt).cluster?.document.match(/^machines \{$/gm),
    ).toHaveLength(1);
  });

  it("stays off in a cluster that exists", () => {
    const hosts = new Map([...runningHosts()].map(([name, facts]) => [name, withLibvirt(facts)]));
    expect(evaluateSpec(SPEC, hosts).cluster?.config).not.toHaveProperty("machines");
  });
});

describe("the hosts' names for ssh", () => {
  it("are those that were typed last, except for addresses and localhost", () => {
    const hosts = new Map([
      ["a", { ...stockHost(1), sshNames: { "10.0.0.1": "a", "10.0.0.2": "b", "10.0.0.3": "c" } }],
    ]);
    const typed = ["localhost", "admin@new", "10.0.0.3"].map((host, index) => ({
      host,
      address: `10.0.0.${index + 1}`,
    }));
    expect(Object.fromEntries(sshNamesOf(hosts, typed))).toEqual({
      "10.0.0.1": "a",
      "10.0.0.2": "admin@new",
    });
  });

  it("are read without lines that ssh could take for an option or a command", () => {
    expect(readSshNames("10.0.0.1 a\n10.0.0.2 -F\n10.0.0.3 c;d\n\n10.0.0.4\n")).toEqual({ "10.0.0.1": "a" });
  });
});
