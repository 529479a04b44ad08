import { describe, expect, it } from "vitest";
import { isSameDefinition } from "../../src/definition/same-definition.ts";

const NIC = "<interface type='bridge'><source network='lan' forward='bridge' bridge='br0'/></interface>";
const XML = `<domain type='qemu'><name>a</name><title>a b</title><devices>${NIC}<disk/><rng/></devices></domain>`;

describe("isSameDefinition", () => {
  it.each([
    ["indentation", XML.replaceAll("><", ">\n\t<")],
    ["quotes and a declaration", `<?xml version="1.0"?>\n${XML.replaceAll("'", '"')}\n`],
    [
      "the order of attributes",
      XML.replace("network='lan' forward='bridge'", "forward='bridge' network='lan'"),
    ],
    ["the bridge that a libvirt network has on one host", XML.replace("br0", "br1")],
  ])("ignores %s", (_what, other) => {
    expect(isSameDefinition(XML, other)).toBe(true);
  });

  it.each([
    ["a value", XML.replace("qemu", "kvm")],
    ["blanks within a text", XML.replace("a b", "a  b")],
    ["the order of elements", XML.replace("<disk/><rng/>", "<rng/><disk/>")],
    ["nesting", XML.replace("<disk/><rng/>", "<disk><rng/></disk>")],
    ["a comment", XML.replace("<disk/>", "<!-- old --><disk/>")],
    ["the kind of a libvirt network", XML.replace("forward='bridge'", "forward='nat'")],
  ])("notices %s", (_what, other) => {
    expect(isSameDefinition(XML, other)).toBe(false);
  });

  it("notices another bridge if the definition names it", () => {
    const bridged = XML.replace("network='lan' forward='bridge' ", "");
    expect(isSameDefinition(bridged, bridged.replace("br0", "br1"))).toBe(false);
  });
});
