import { expect, it } from "vitest";
import { queryBlockers } from "../../src/hypervisor/blocker-query.ts";
import { definitionOf } from "./hypervisor-suite.ts";

const SHARE = "<filesystem><driver type='virtiofs'/><source dir='/srv'/><target dir='a'/></filesystem>";

it.each([
  ["9.0.0", SHARE, true],
  ["10.0.0", SHARE, true],
  ["10.5.0", SHARE, false],
  ["11.3.0", SHARE, false],
  ["9.0.0", "", false],
])("libvirt %s is known to refuse a VM with the share '%s': %s", async (version, devices, isRefused) => {
  const virsh = async () => `{"return":{}}\n@@quorate@@Using library: libvirt ${version}\n`;
  const found = await queryBlockers(virsh, [{ name: "a", xml: definitionOf("a", 1, devices) }]);
  expect(found.get("a")?.reasons).toEqual(isRefused ? [expect.stringContaining("virtiofs")] : []);
});
