import { describe, expect, test } from "vitest";
import { readClusterConfig, withMissingSettings } from "../src/index.ts";
import { section, THREE } from "./refused.ts";

const V4 = "address: 192.0.2.10";
const route = (...lines: string[]) => ["route {", ...lines, "}"];
const to = (destination: string) => route(`to: ${destination}`, "via: 192.0.2.1");
const file = (...lines: string[]) => section("cluster_ip", ...lines);
const probe = (text: string) => `machines {\nvm {\nname: db\nprobe: ${text}\n}\n}\n`;

function read(text: string) {
  const result = readClusterConfig(text, "f");
  if (!result.ok) throw new Error(JSON.stringify(result.diagnostics));
  return result;
}

describe("the routes of a cluster address", () => {
  test("take the address's gateway unless they name one, and are normalised", () => {
    const routes = [
      ...route("to: FD08:0::/48"),
      ...route("to: fd09::7", "via: fd02::2"),
      ...route("to: ::/0"),
    ];
    expect(read(file("address: fd02::10", "gateway: FE80::1", ...routes)).config.clusterIps).toMatchObject([
      {
        gateway: "fe80::1",
        routes: [
          { to: "fd08::/48", via: "fe80::1" },
          { to: "fd09::7/128", via: "fd02::2" },
          { to: "default", via: "fe80::1" },
        ],
      },
    ]);
  });

  test("are restored with their address from a saved configuration", () => {
    const saved = read(file(V4, "gateway: 192.0.2.1", ...to("10.8.0.0/16"), ...to("default")));
    const { document } = withMissingSettings(read(THREE).document, saved.document, true);
    expect(read(document.text).config.clusterIps).toEqual(saved.config.clusterIps);
  });

  const storage = "machines {\n storage_network {\n network: 10.8.0.0/16\n }\n}\n";
  const many = Array.from({ length: 640 }, (_, at) => to(`10.9.${at >> 8}.${at & 255}`)).flat();
  test.each([
    [file(V4, "gateway: fe80::1"), "17:11 the gateway fe80::1 is not of the same family"],
    [file(V4, "gateway: 192.0.2.10"), "17:11 the gateway 192.0.2.10 is an address of this cluster"],
    [file(V4, "gateway: 10.0.0.2"), "17:11 the gateway 10.0.0.2 is an address of this cluster"],
    [file(V4, "gateway: 192.0.2.1/24"), '17:11 "gateway" cannot be'],
    [file(V4, "gateway: 192.0.2.1 dev eth0"), '17:11 "gateway" cannot be'],
    [file(V4, "gateway: 127.0.0.1"), '17:11 "gateway": 127.0.0.1 is a loopback'],
    [file(V4, ...route("to: default")), "17:2 the route has no gateway"],
    [file(V4, ...route("via: 192.0.2.1")), "17:2 the route has no destination"],
    [file(V4, ...to("10.8.0.0/33")), '18:6 "to" cannot be'],
    [file(V4, ...to("10.8.0.1/16")), '18:6 "to" is 10.8.0.1/16, which is not the start of a network'],
    [file(V4, ...to("224.0.0.0/4")), '18:6 "to": 224.0.0.0 is a multicast'],
    [file(V4, ...to("::/0")), "18:6 ::/0 is not of the same family"],
    [file(V4, ...to("default"), ...to("0.0.0.0/0")), "22:6 there is already a route to default (line 17)"],
    [file(V4, ...to("10.0.0.0/8")), "18:6 the route to 10.0.0.0/8 covers 10.0.0.1, the ring0_addr of node 1"],
    [file(V4, ...to("10.8.1.0/24")) + storage, "18:6 the route to 10.8.1.0/24 covers 10.8.0.0/16"],
    [
      file(V4, ...to("10.8.0.0/16")) + probe("tcp://10.8.0.5:5432"),
      "18:6 the route to 10.8.0.0/16 covers 10.8.0.5, which the probe of db checks",
    ],
    [file(V4, ...to("10.8.0.5")) + probe("http://10.8.0.5:8080/up"), "18:6 the route to 10.8.0.5"],
    [
      file("address: fd02::10", ...route("to: fd08::/48", "via: fd02::1")) + probe("https://[FD08:0::5]/"),
      "18:6 the route to fd08::/48 covers fd08::5",
    ],
    [file(V4, ...many), "274:6 there are more than 64 routes"],
  ])("are refused with the place and the cause (%#)", (text, expected) => {
    const result = readClusterConfig(text, "f");
    const errors = result.ok ? [] : result.diagnostics.filter(({ severity }) => severity === "error");
    const found = errors.map(({ line, column, what }) =>
      `${line}:${column} ${what}`.slice(0, expected.length),
    );
    expect(found).toEqual([expected]);
  });
});
