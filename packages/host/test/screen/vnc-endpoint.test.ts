import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { vncEndpoint } from "../../src/screen/vnc-endpoint.ts";

const endpointOf = (devices: string) => vncEndpoint(`<domain><devices>${devices}</devices></domain>`, "web");
const on = (address: string, port = 5901) =>
  `<graphics type='vnc' port='${port}'><listen type='address' address='${address}'/></graphics>`;
const SPICE = "<graphics type='spice' port='5900' listen='127.0.0.1'/>";

describe("a running domain's VNC server", () => {
  it.each([
    [SPICE + on("127.0.0.1"), { host: "127.0.0.1", port: 5901 }],
    [on("0.0.0.0"), { host: "127.0.0.1", port: 5901 }],
    [on("::"), { host: "::1", port: 5901 }],
    ["<graphics type='vnc'><listen type='socket' socket='/run/vnc'/></graphics>", { path: "/run/vnc" }],
  ])("is found in %s", (devices, endpoint) => {
    expect(endpointOf(devices)).toEqual(endpoint);
  });

  it.each([
    ["", "no VNC display"],
    [SPICE, "SPICE"],
    [on("192.0.2.1"), "192.0.2.1"],
    [on("127.example"), "not on loopback"],
    [on("127.0.0.1", -1), "no port"],
    ["<graphics type='vnc'><listen type='none'/></graphics>", "no port"],
  ])("is refused with a remedy for '%s'", (devices, why) => {
    expect(() => endpointOf(devices)).toThrow(
      expect.objectContaining({ message: mentioning(why), hint: mentioning("<graphics", "vm restart web") }),
    );
  });
});
