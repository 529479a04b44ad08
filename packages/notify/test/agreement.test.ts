/** The notifications, `quorate why`, `quorate incident` and the console's incidents, on one recorded history. */
import { HostNames } from "@quorate/contracts";
import { EVENT_MS, initialState, type NotifyInput, step } from "@quorate/core-notify";
import { type Journal, listedIncidents, type Status } from "@quorate/queries";
import { incidentsOf } from "@quorate/queries/incidents";
import { logsOf, MOMENTS, recordedUntil, whyOn } from "@quorate/queries/test/recorded-history";
import { describe, expect, it } from "vitest";
import { type BlackoutAnswer, BlackoutWatch } from "../src/blackout-watch.ts";
import { type Notification, notificationOf } from "../src/notification.ts";
import { observationOf } from "../src/observation.ts";

const MASTER = 4;
const VMS = ["vm1", "vm2", "vm3"];

function watchOn(journals: readonly Journal[], silent: readonly number[] = []) {
  const watch = new BlackoutWatch({
    ownRows: () => Promise.resolve(journals.find(({ node }) => node === MASTER)?.rows ?? []),
    ask: (nodes, span) =>
      Promise.resolve(
        logsOf(
          journals.filter(({ node }) => nodes.includes(node) && !silent.includes(node)),
          span,
        ),
      ),
  });
  const others = journals.flatMap(({ node }) => (node === MASTER ? [] : node));
  return (nowMs: number) => watch.look({ others, master: MASTER, witness: null }, nowMs - EVENT_MS, nowMs);
}

/** What a host observes whose members are those of `journals`. Only what the observation reads is filled in. */
function observe(self: number, journals: readonly Journal[], sinceMs: number, blackout: BlackoutAnswer) {
  const members = journals.map(({ node }) => node);
  const nodes = [2, 4, 8].map((id) => {
    const isMember = members.includes(id);
    return { id, state: isMember ? "joined" : "failed", isLocal: id === self, isMember, drainedUntil: null };
  });
  const status = {
    node: { id: self },
    role: "master",
    quorate: "yes",
    leader: MASTER,
    view: { members },
    nodes,
  };
  return observationOf({
    status: { ...status, ages: { peers: 0, report: 0 }, machines: null, degraded: [] } as unknown as Status,
    hosts: new HostNames([]),
    tokenMs: 3000,
    vms: [],
    lastVms: new Map(),
    neverHeard: nodes.flatMap(({ id, isMember }) => (isMember ? [] : id)),
    rows: journals.find(({ node }) => node === self)?.rows.filter(({ wallMs }) => wallMs > sinceMs) ?? [],
    blackout,
    wasMember: true,
  });
}

/** Runs the master's notifier for a minute on each state of the journals. Events before `sinceMs` are not told. */
async function told(sinceMs: number, nowMs: number, ...periods: Journal[][]): Promise<Notification[]> {
  const sent: Notification[] = [];
  let state = initialState(MASTER);
  let elapsedMs = 0;
  const take = async (input: NotifyInput, journals: Journal[]): Promise<void> => {
    const result = step(state, input, { nowMs: elapsedMs, wallMs: nowMs + elapsedMs });
    state = result.state;
    for (const effect of result.effects) {
      const own = journals.find(({ node }) => node === MASTER);
      if (effect.kind === "explain" && own !== undefined) {
        const { summary } = await whyOn(own, journals, nowMs + elapsedMs, effect.why);
        await take({ kind: "explained", question: effect.question, cause: summary.cause }, journals);
      }
      if (effect.kind !== "send") continue;
      sent.push(notificationOf(effect.incident, effect.phase, effect.scope, { cluster: "c", host: "h" }));
      await take({ kind: "sent", receiver: effect.receiver, outcome: { ok: true } }, journals);
    }
  };
  await take({ kind: "receivers", receivers: [{ id: "mail:a", name: "mail" }] }, []);
  for (const journals of periods) {
    const found = await watchOn(journals)(nowMs);
    const blackout =
      found !== null && found !== "pending" && found.rows.some(({ wallMs }) => wallMs > sinceMs)
        ? found
        : null;
    const observation = observe(MASTER, journals, sinceMs, blackout);
    const others = journals
      .filter(({ node }) => node !== MASTER)
      .map(({ node }) => ({
        node,
        isMember: true,
        isSender: false,
        receivers: [],
        findings: observe(node, journals, sinceMs, null).local,
        versions: {},
        incidents: [],
      }));
    await take({ kind: "observed", observation }, journals);
    for (let second = 0; second < 60; second++) {
      elapsedMs += 1000;
      for (const announcement of others) await take({ kind: "heard", announcement }, journals);
      await take({ kind: "tick" }, journals);
    }
  }
  return sent;
}

describe.each([
  ["all hosts lose power together", 0, MOMENTS.afterTogether, [2, 4, 8]],
  ["they lose it one after another", MOMENTS.afterTogether, MOMENTS.allBack, [2, 4, 8]],
  ["only a majority returns", MOMENTS.afterTogether, MOMENTS.majorityBack, [2, 4]],
])("when %s", (_what, sinceMs, nowMs, nodes) => {
  it("all four report a blackout with the same cause, hosts, VMs and times", async () => {
    const journals = recordedUntil(nowMs, nodes);
    // The console gets no details.
    const [shown] = incidentsOf(
      journals.flatMap(({ rows }) => rows.filter(({ weight }) => weight !== "detail")),
    );
    expect(shown).toMatchObject({ kind: "blackout", hosts: [2, 4, 8], vms: VMS });
    const extent = {
      hosts: shown?.hosts,
      vms: shown?.vms,
      beganAtMs: shown?.beganMs,
      endedAtMs: shown?.endedMs,
    };
    const [opened, ...rest] = await told(sinceMs, nowMs, journals);
    expect(opened).toMatchObject({ state: "opened", vms: VMS, codes: expect.arrayContaining(["BLACKOUT"]) });
    expect(rest.map(({ state }) => state)).toEqual(shown?.endedMs === null ? [] : ["closed"]);
    const cause = opened?.text.split("\n")[0];
    expect(cause).toContain("all hosts went down");
    for (const own of journals) {
      const listed = listedIncidents(
        own,
        journals.filter((other) => other !== own),
        1,
      );
      expect(listed).toMatchObject([{ ...extent, cause: "blackout", summary: { cause } }]);
      expect(listed[0]?.summary.effect).toContain("vm1, vm2 and vm3 were restarted");
      for (const about of [undefined, "node:2", "node:8", ...VMS])
        expect(await whyOn(own, journals, nowMs, about), about).toMatchObject({ extent, summary: { cause } });
    }
  });
});

it("a host that returns late closes the blackout's incident, and opens none", async () => {
  const periods = [recordedUntil(MOMENTS.majorityBack, [2, 4]), recordedUntil(MOMENTS.allBack)];
  const [opened, closed, ...rest] = await told(MOMENTS.afterTogether, MOMENTS.allBack, ...periods);
  expect([opened?.state, closed?.state, rest]).toEqual(["opened", "closed", []]);
  expect(opened?.text).toContain("presumably");
  expect(closed?.text).toMatch(/^Cause: Blackout: .* They had no clean shutdown/m);
  expect(closed?.text).not.toContain("lasted");
});

it("all four name the VMs that were killed", async () => {
  const journals = recordedUntil(MOMENTS.afterKills);
  const [opened] = await told(MOMENTS.allBack, MOMENTS.afterKills, journals);
  const [own, ...others] = journals;
  const listed = own === undefined ? [] : listedIncidents(own, others, 2);
  const shown = incidentsOf(journals.flatMap(({ rows }) => rows))
    .slice(0, 2)
    .toReversed();
  expect(opened?.vms).toEqual(["vm1", "vm3"]);
  for (const [index, vm] of ["vm1", "vm3"].entries()) {
    const answer = own && (await whyOn(own, journals, MOMENTS.afterKills, vm));
    expect([shown[index]?.vms, listed[index]?.vms, answer?.extent.vms]).toEqual([[vm], [vm], [vm]]);
    for (const text of [opened?.text, listed[index]?.summary.cause, answer?.summary.cause])
      expect(text).toContain(shown[index]?.first.message);
  }
});

it("the opening message waits a while for a member's journal, and an old blackout is not told", async () => {
  const journals = recordedUntil(MOMENTS.afterTogether);
  const look = watchOn(journals, [8]);
  expect(await look(MOMENTS.afterTogether)).toBe("pending");
  expect(await look(MOMENTS.afterTogether + 25_000)).not.toBe("pending");
  expect(await watchOn(journals)(MOMENTS.afterTogether + EVENT_MS)).toBeNull();
});
