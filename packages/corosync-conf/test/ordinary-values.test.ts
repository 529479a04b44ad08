import { mentioning } from "@quorate/testing";
import { describe, expect, test } from "vitest";
import { CONFIG_REFERENCE, formatDiagnostic, readClusterConfig } from "../src/index.ts";
import { spanMs } from "../src/values/durations.ts";
import { section, THREE, totem } from "./refused.ts";

function read(text: string) {
  const result = readClusterConfig(text, "f");
  if (!result.ok) throw new Error(result.diagnostics.map(formatDiagnostic).join("\n"));
  return result;
}

/** Returns the diagnostics for the file, without notes. */
function warnings(text: string): string[] {
  return read(text)
    .warnings.filter(({ severity }) => severity === "warning")
    .map(formatDiagnostic);
}

const service = (line: string) => section("managed_service", "unit: a", line);
const device = (line: string) =>
  `${section("fencing", "device {", "node: 1", "agent: fence_ipmilan", line, "}")}machines {\n}\n`;

describe("seconds written where milliseconds are expected", () => {
  test.each([
    { text: section("machines", "storage_settle: 5"), position: "f:16:18", key: "storage_settle", number: 5 },
    { text: section("machines", "boot_grace: 1800"), position: "f:16:14", key: "boot_grace", number: 1800 },
    {
      text: section("machines", "shutdown_grace: 60"),
      position: "f:16:18",
      key: "shutdown_grace",
      number: 60,
    },
    { text: service("start_timeout: 300"), position: "f:17:17", key: "start_timeout", number: 300 },
    { text: service("stop_timeout: 120"), position: "f:17:16", key: "stop_timeout", number: 120 },
    { text: device("timeout: 100"), position: "f:19:11", key: "timeout", number: 100 },
  ])("$key: $number", ({ text, position, key, number }) => {
    expect(warnings(text)).toEqual([mentioning(`${position}: warning:`, key, number, number * 1000)]);
  });

  test.each([
    section("machines", "storage_settle: 0", "boot_grace: 0", "shutdown_grace: 0"),
    section("machines", "storage_settle: 100", "boot_grace: 10000", "shutdown_grace: 2000"),
    service("start_timeout: 1000"),
    totem("token: 102"),
  ])("a plausible value gets no warning: %#", (text) => {
    expect(warnings(text)).toEqual([]);
  });

  test("no duration of the file is left out", () => {
    const numbers = CONFIG_REFERENCE.filter(({ type }) => type.kind === "integer").map(({ key }) => key);
    expect(numbers.filter((key) => /timeout|grace|settle|token|_ms|interval/.test(key))).toEqual([]);
  });
});

test.each([
  ["10s", 10_000],
  ["10 s", 10_000],
  ["10sec", 10_000],
  ["2 Minutes", 120_000],
  ["1h30m", 5_400_000],
  ["1 h, 30 min", 5_400_000],
  ["1.5h", 5_400_000],
  ["500ms", 500],
  ["10", null],
  ["10 parsecs", null],
  ["s10", null],
  ["-10s", null],
  ["", null],
])("a time with its unit: %s", (text, expected) => {
  expect(spanMs(text)).toBe(expected);
});

describe("a group's members", () => {
  const group = (members: string) =>
    section("machines", "group {", "placement: apart", `members: ${members}`, "}");

  test.each([
    "db1 db2 db3",
    "db1, db2, db3",
    "db1,db2,db3,",
    "db1;\tdb2 ; db3",
    '"db1", "db2", "db3"',
    "'db1 db2 db3'",
  ])("%s", (members) => {
    expect(read(group(members)).config.machines?.apart).toEqual([["db1", "db2", "db3"]]);
    expect(warnings(group(members))).toEqual([]);
  });

  test.each(['"Home Server 1" db1 "b 2"', "db1, 'b 2', 'Home Server 1'"])(
    "with blanks are quoted: %s",
    (members) => {
      expect(read(group(members)).config.machines?.apart).toEqual([["Home Server 1", "b 2", "db1"]]);
      expect(warnings(group(members))).toEqual([]);
    },
  );

  test("an impossible VM name gets a warning, because the rule would not apply to it", () => {
    expect(warnings(group("db1 db/2"))).toEqual([mentioning("f:18:11: warning:", "members", "db/2")]);
  });
});

describe("quotes and invisible characters around a value", () => {
  const named = (name: string) => THREE.replace("  nodeid: 1\n", `  nodeid: 1\n  name: ${name}\n`);

  test.each(['"alpha"', "alpha\u00a0", "\u200balpha", "“alpha”", "alpha,", "'alpha';"])("node %s", (name) => {
    expect(read(named(name)).config.nodes[0]?.name).toBe("alpha");
    expect(warnings(named(name))).toEqual([
      expect.stringMatching(/^f:4:9: warning: "name" .*; write alpha alone$/),
    ]);
  });

  test("a name keeps the characters that are part of it", () => {
    for (const name of ["Zürich 2", "O'Brien", "a,b", "«»"]) {
      expect(read(named(name)).config.nodes[0]?.name).toBe(name);
      expect(warnings(named(name))).toEqual([]);
    }
  });

  const address = (device: string) => section("cluster_ip", "address: 10.0.0.9", `CloudIpDev: ${device}`);

  test.each([
    ['"vmbr0"', "vmbr0"],
    ["vmbr0.100@vmbr0", "vmbr0.100"],
    ["vmbr0,", "vmbr0"],
  ])("interface %s", (written, device) => {
    expect(read(address(written)).config.clusterIps[0]?.device).toBe(device);
    expect(warnings(address(written))).toEqual([expect.stringContaining(`; write ${device} alone`)]);
  });

  test("text for other programs is read without its quotes", () => {
    expect(read(section("machines", 'hypervisor: "qemu:///system"')).config.machines?.hypervisor).toBe(
      "qemu:///system",
    );
    const [first] = read(device('username: "admin"')).config.powerDevices ?? [];
    expect(first?.parameters).toEqual({ username: "admin" });
  });

  test("quotes in a command are left to the shell, and quoting all of it gets a warning", () => {
    const command = (text: string) => section("managed_service", `command: ${text}`);
    const all = '"/usr/bin/python3 -m http.server 1500"';
    expect(read(command(all)).config.managedService).toMatchObject({ command: all });
    expect(warnings(command(all))).toEqual([mentioning("/bin/sh", "/usr/bin/python3 -m http.server 1500")]);
    for (const text of ['"/opt/a" "b c"', '/bin/sh -c "exec a b"', '"/opt/a"'])
      expect(warnings(command(text))).toEqual([]);
  });

  test("a cluster name is read as earlier versions read it, with a warning", () => {
    expect(read(totem('cluster_name: "prod"')).config.clusterName).toBe('"prod"');
    expect(warnings(totem('cluster_name: "prod"'))).toEqual([
      mentioning("f:16:16: warning:", "cluster_name"),
    ]);
  });
});

test("links 0 and 2, as corosync leaves them when link 1 is removed, are rings 0 and 1", () => {
  const text = THREE.replaceAll(/( +)ring0_addr: 10\.0\.0\.(\d)\n/g, "$&$1ring2_addr: 10.0.2.$2\n");
  const { config, warnings: message } = read(
    `${text}totem {\n interface {\n  linknumber: 2\n  mcastport: 5500\n }\n}\n`,
  );
  expect(config.nodes.map(({ addresses }) => addresses)).toEqual([
    ["10.0.0.1", "10.0.2.1"],
    ["10.0.0.2", "10.0.2.2"],
    ["10.0.0.3", "10.0.2.3"],
  ]);
  expect(config.rings.map(({ ring, mcastport }) => [ring, mcastport])).toEqual([
    [0, 5405],
    [1, 5500],
  ]);
  expect(message.map(({ what }) => what)).toContainEqual(mentioning("ring2_addr", "ring 1"));
});

test.each([
  [section("ihttpd", "port_0: 80"), "port0"],
  [THREE.replace("  nodeid: 1\n", "  nodeid: 1\n  ring1-addr: 10.0.1.1\n"), "ring1_addr"],
  [THREE.replace("  nodeid: 1\n", "  nodeid: 1\n  Ring1_addr: 10.0.1.1\n"), "ring1_addr"],
  [THREE.replace("  nodeid: 1\n", "  nodeid: 1\n  ring1_address: 10.0.1.1\n"), "ring1_addr"],
  [THREE.replace("  nodeid: 1\n", "  nodeid: 1\n  priority: 9\n"), "prio"],
])("a misspelt key: %#", (text, meant) => {
  expect(warnings(text)).toContainEqual(mentioning(`"${meant}"?`));
});

test.each([
  [
    section("cluster_ip", "address: 10.0.0.9", "interface: bond0", "CloudMask: 24"),
    mentioning(
      "f:17:2: warning:",
      '"interface"',
      "address, CloudIpDev, device, CloudMask, mask, prefix, witness",
    ),
  ],
  [
    section("machines", "affinity {", "members: a b", "}"),
    mentioning(
      "f:16:2: warning:",
      '"machines.affinity"',
      "storage, storage_network, shared_mount, lun, group",
    ),
  ],
])("an unknown entry in one of Quorate's own sections is a warning, not a note: %#", (text, message) => {
  expect(warnings(text)).toEqual([message]);
});

test("what pcs writes into every new cluster is known", () => {
  const { warnings: message } = read(totem("cluster_uuid: 0123456789abcdef0123456789abcdef"));
  expect(message.map(({ what }) => what)).toContainEqual(mentioning("cluster_uuid", "no effect"));
  expect(message.map(({ what }) => what)).not.toContainEqual(mentioning("unknown"));
});

test("the value of an ignored key is not validated", () => {
  const lines = ["knet_compression_level: -1", "keyfile:", "consensus: soon", "secauth: perhaps"];
  expect(warnings(totem(...lines))).toEqual([]);
  expect(read(`${THREE}quorum {\n provider:\n}\n`).config.totalVotes).toBe(3);
});
