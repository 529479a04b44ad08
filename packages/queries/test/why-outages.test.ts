/**
 * history-outages.gz is from a lab of three hosts, with vm1 on node 2, vm2 on node 4 and vm3 on node 8. Node 2 loses its
 * link for 4 s, and then for 8 s. All lose theirs for 30 s, and return 4 s apart. All lose each other for 19 s, but keep
 * their link and storage. Node 8 loses its link for 4 s, and then for 14 s.
 */
import { describe, expect, it } from "vitest";
import { listedIncidents } from "../src/index.ts";
import { readHistory, recordedUntil, whyOn } from "./recorded-history.ts";

const HISTORY = readHistory("history-outages.gz");
const NODES = [2, 4, 8];
const at = (time: string) => Date.parse(`2027-01-04T${time}Z`);

describe.each(NODES)("asked on node %i", (node) => {
  function journalsAt(time: string) {
    const all = recordedUntil(at(time), [node, ...NODES.filter((other) => other !== node)], HISTORY);
    const [own = expect.unreachable(), ...others] = all;
    return { own, others, all };
  }

  async function why(time: string, about?: string) {
    const { own, all } = journalsAt(time);
    const { summary, away, advice } = await whyOn(own, all, at(time), about);
    const seconds = Object.fromEntries(
      away.map(({ what, name, ms }) => [name ?? what, Math.round(ms / 1000)]),
    );
    return { ...summary, seconds, advice };
  }

  it("each outage is one incident, and one that no VM noticed has no downtime", () => {
    const { own, others } = journalsAt("09:40:00");
    const listed = listedIncidents(own, others, 20).slice(-6);
    const kinds = ["no-carrier", "no-carrier", "cut-off", "cut-off", "no-carrier", "no-carrier"];
    expect(listed.map(({ cause }) => cause)).toEqual(kinds);
    expect(listed.map(({ away }) => away.filter(({ what }) => what === "vm").length)).toEqual([
      0, 1, 3, 3, 0, 1,
    ]);
  });

  it("a VM whose host was back in time is said not to have been paused", async () => {
    const answer = await why("09:36:10", "vm1");
    expect(answer.seconds).toEqual({});
    expect(answer.cause).toContain("the link of vmbr0 is down");
    expect(answer.effect).toContain("vm1 was not paused");
  });

  it("a restart is not explained by the harmless outage before it", async () => {
    const answer = await why("09:40:00", "vm3");
    expect(answer.seconds).toEqual({ vm3: 11 });
  });

  it.each([undefined, "vm1", "vm2", "vm3"])(
    "the switch is blamed when all links were down (%s)",
    async (about) => {
      const answer = await why("09:38:00", about);
      expect(answer.cause).toContain("All hosts lost contact with each other");
      expect(answer.advice).toContain("Check the switch.");
      expect(answer.seconds[about ?? "address"]).toBeGreaterThanOrEqual(34);
    },
  );

  it("a VM that kept its link and storage counts as down only from when it was cut off", async () => {
    const { seconds } = await why("09:38:50");
    expect(seconds).toMatchObject({ address: 19, vm2: 13 });
  });
});
