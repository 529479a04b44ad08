import { doubtsText, switchedBy, type VmRecord } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { planImageChoice } from "../src/commands/choose-images.ts";
import { DOUBT } from "./support/disk-doubt-cases.ts";
import { record } from "./support/master-bench.ts";

describe("the choice of images", () => {
  const disks = [DOUBT, { ...DOUBT, target: "vdb", stored: "/c", other: "nbd:d 10.0.9.1:10809" }];
  const waiting = record({ diskDoubts: { definition: record().definition, disks } });

  it("is offered as two commands", () => {
    expect(doubtsText("a", disks)).toEqual(
      mentioning(
        "quorate vm start a --image /b --image 'nbd:d 10.0.9.1:10809'",
        "quorate vm start a --image /a --image /c",
      ),
    );
  });

  it("may differ between the disks", () => {
    expect(switchedBy(waiting, ["/c", "/b"])).toEqual([DOUBT]);
  });

  it.each([[["/a"]], [["/a", "/b"]], [["/a", "/x"]], [["/a", "/c", "/x"]]])("is refused for %j", (images) => {
    expect(() => switchedBy(waiting, images)).toThrow(mentioning("vda", "vdb"));
  });

  it("is refused until the VM's host has given it up", () => {
    const choose = (released: VmRecord["released"]) => {
      const storedOf = () => ({ node: 2, record: { ...waiting, released } });
      const view = {
        node: 1,
        nodes: [1, 2],
        members: [1, 2],
        reports: [],
        desired: {},
        followsTools: false,
        storedOf,
      };
      return planImageChoice(view, "a", ["/c", "/b"]).switched;
    };
    expect(choose({ to: null })).toEqual([DOUBT]);
    expect(() => choose(null)).toThrow(mentioning("still on node 2"));
  });

  it("is refused without a doubt", () => {
    expect(() => switchedBy(record(), ["/a"])).toThrow(mentioning("in doubt"));
  });
});
