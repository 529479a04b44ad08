import { describe, expect, it } from "vitest";
import { HostNames } from "../src/index.ts";

const NODES = [{ id: 1, name: "alpha" }, { id: 2, name: "beta" }, { id: 3 }, { id: 10, name: "rack 1" }];

describe("host names", () => {
  const names = new HostNames(NODES);

  it.each([
    ["Node 2 is gone; node 1's lease ended.", "beta is gone; alpha's lease ended."],
    ["node 1 and node 3", "alpha and node 3"],
    ["Node 3 is gone, and so is node 21.", "Node 3 is gone, and so is node 21."],
    ["node 2 (10.0.0.2), node 1 (alpha)", "beta (10.0.0.2), alpha"],
    ["none of the nodes 1, 2, 3: wait", "none of alpha, beta and node 3: wait"],
    ["nodes 1 2 and node 10 are apart", "alpha and beta and rack 1 are apart"],
    ["heard by nodes 1 and 2 3 s ago", "heard by alpha and beta 3 s ago"],
    ["Run: quorate node confirm-off 10", "Run: quorate node confirm-off 'rack 1'"],
    ["quorate vm move 1 2; quorate master move 1", "quorate vm move 1 beta; quorate master move alpha"],
    ["Run `quorate node undrain 3`.", "Run `quorate node undrain 3`."],
  ])("names the hosts in: %s", (text, expected) => {
    expect(names.inText(text)).toBe(expected);
  });

  it.each([
    "It removed the node 2 times, and this node 1 more.",
    "node 10.0.0.2 and inode 2",
    "/srv/node 2/disk.img, --node 2",
    `"node 2" is taken: quorate vm start 'node 1'`,
  ])("leaves alone what is no host: %s", (text) => {
    expect(names.inText(text)).toBe(text);
  });

  it("never changes the name of a VM", () => {
    const withVms = new HostNames(NODES, ["node 2", "k8s node 1"]);
    expect(withVms.inText("node 2 and k8s node 1 run on node 1.")).toBe(
      "node 2 and k8s node 1 run on alpha.",
    );
  });

  it("uses the id where a name would point to another host", () => {
    const unclear = new HostNames([
      { id: 1, name: "2" },
      { id: 2, name: "twin" },
      { id: 3, name: "twin" },
    ]);
    expect([1, 2, 3].map((id) => unclear.argument(id))).toEqual(["1", "2", "3"]);
  });
});
