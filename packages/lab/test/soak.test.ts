import { describe, expect, it } from "vitest";
import { actionsOf, BYSTANDER, commandLine, modelAfter } from "../src/soak/actions.ts";
import {
  bystanderViolations,
  factsOf,
  forgetViolations,
  planViolations,
  refusalViolations,
  remedyViolations,
  stateViolations,
  writerViolations,
} from "../src/soak/checks.ts";
import { shrink } from "../src/soak/shrink.ts";
import { drawKinds, drawSteps, HEAL, STEP_KINDS } from "../src/soak/steps.ts";
import type { HostView, ListedVm, Model, View } from "../src/soak/world.ts";
import { GuestTally } from "../src/watch/guest-tally.ts";

const MODEL: Model = {
  hosts: [2, 4, 8],
  tokenMs: 1000,
  libvirtTools: "ignore",
  memoryMib: {},
  fault: null,
  wanted: { vm2: "running" },
  holds: [],
};
const VM2: ListedVm = { vm: "vm2", node: 4, state: "running", wanted: "running", prio: 0, blocked: null };

/** vm2 runs on node 4, and every host says so. */
function viewOf(change: (id: number) => Partial<HostView> = () => ({}), answering = ["vm2"]): View {
  const hosts = MODEL.hosts.map((id): HostView => {
    const domains = id === 4 ? { vm2: "running" } : {};
    return { id, domains, disks: [], vms: [VM2], degraded: [], configVersion: 1, ...change(id) };
  });
  return { hosts, answering };
}

const failed = (model: Model, view: View) => [
  ...new Set(stateViolations(model, view).map(({ check }) => check)),
];

describe("the soak test's checks", () => {
  it("pass a healthy cluster", () => {
    expect(failed(MODEL, viewOf())).toEqual([]);
  });

  it("wait until a forgotten VM has shut down", () => {
    const after = { ...MODEL, wanted: {} };
    expect(forgetViolations(MODEL, after, viewOf())).toMatchObject([{ check: "lost-command" }]);
    expect(
      forgetViolations(
        MODEL,
        after,
        viewOf(() => ({ domains: {} })),
      ),
    ).toEqual([]);
  });

  it("wait until a VM without a host is known to be down", () => {
    const model: Model = { ...MODEL, holds: [{ kind: "limit", undo: "true" }] };
    const listedAs = (state: string) =>
      viewOf(() => ({ domains: {}, vms: [{ ...VM2, state, blocked: "no host" }] }), []);
    expect(failed(model, listedAs("unknown"))).toEqual(["not-as-wanted"]);
    expect(failed(model, listedAs("down"))).toEqual([]);
  });

  it("accept a stopped VM as down only while its host is lost", () => {
    const model: Model = { ...MODEL, wanted: { vm2: "stopped" } };
    const view = viewOf(() => ({ domains: {}, vms: [{ ...VM2, state: "down", wanted: "stopped" }] }), []);
    expect(failed({ ...model, fault: { kind: "power-cut", host: 4 } }, view)).toEqual([]);
    expect(failed({ ...model, fault: { kind: "power-cut", host: 8 } }, view)).toEqual(["not-as-wanted"]);
  });

  it("find a VM that is listed as running on a host without power, is silent, or runs twice", () => {
    expect(failed({ ...MODEL, fault: { kind: "power-cut", host: 4 } }, viewOf())).toEqual(["untrue-state"]);
    expect(failed(MODEL, viewOf(undefined, []))).toEqual(["untrue-state"]);
    expect(
      failed(
        MODEL,
        viewOf(() => ({ domains: { vm2: "running" } })),
      ),
    ).toEqual(["untrue-state"]);
  });

  it("find a cut-off host that lists another host's VM as running", () => {
    const model: Model = { ...MODEL, fault: { kind: "partition", host: 8 } };
    expect(failed(model, viewOf())).toEqual(["untrue-state"]);
    const honest = viewOf((id) => (id === 8 ? { vms: [{ ...VM2, state: "unknown" }] } : {}));
    expect(failed(model, honest)).toEqual([]);
  });

  it("find a successful command that one host has lost", () => {
    expect(failed({ ...MODEL, wanted: { vm2: "running", vm3: "stopped" } }, viewOf())).toEqual([
      "lost-command",
    ]);
  });

  it("allow a VM to be down, and the cluster degraded, only while the administrator has given cause", () => {
    const vms = [{ ...VM2, node: null, state: "down", blocked: "It fits on no host." }];
    const view = viewOf(() => ({ domains: {}, vms, degraded: [{ code: "x", message: "" }] }), []);
    expect(failed(MODEL, view)).toEqual(["not-as-wanted", "stays-degraded"]);
    expect(failed({ ...MODEL, holds: [{ kind: "limit", undo: "" }] }, view)).toEqual([]);
  });

  it("find a change after a refusal, and a plan that was wrong", () => {
    const changed = viewOf((id) => (id === 8 ? { vms: [{ ...VM2, prio: 9 }] } : {}));
    expect(refusalViolations(factsOf(MODEL, viewOf()), factsOf(MODEL, changed))).toHaveLength(2);
    expect(planViolations({ placed: [{ vm: "vm2", to: 4 }], left: [] }, MODEL, viewOf())).toEqual([]);
    expect(
      planViolations({ placed: [{ vm: "vm2", to: 8 }], left: [{ vm: "vm2" }] }, MODEL, viewOf()),
    ).toHaveLength(2);
  });

  it("find two VMs with one disk, but not one VM on two hosts, or a paused instance", () => {
    const count = (domain: string, state: string) => {
      const view = viewOf((id) => {
        const [name, its] = id === 4 ? ["vm2", "running"] : [domain, state];
        return id === 2 ? {} : { domains: { [name]: its }, disks: [{ domain: name, source: "vm4" }] };
      });
      return writerViolations(MODEL, view).length;
    };
    expect([count("vm3", "running"), count("vm2", "running"), count("vm3", "paused")]).toEqual([1, 0, 0]);
  });

  it("type a remedy on the host that it names, and find one that does not help", () => {
    const facts = { node: 8, remedy: "Run on node 8: virsh undefine vm2" };
    const view = viewOf(() => ({ degraded: [{ code: "x", message: "It is left over.", facts }] }));
    const [remedy] = actionsOf(HEAL, { ...MODEL, holds: [{ kind: "definition", undo: "true" }] }, view);
    expect(remedy).toMatchObject({ host: 8, line: "virsh undefine vm2", clears: "It is left over." });
    expect(remedyViolations("It is left over.", view)).toHaveLength(1);
    expect(remedyViolations("It is left over.", viewOf())).toEqual([]);
  });

  it("find a bystander that stalled or was restarted", () => {
    const tally = new GuestTally("vm1", 0);
    tally.take({ guest: "vm1", run: "a", number: 1, sentMs: 5000, atMs: 5000 });
    const count = (run: string, mayStall: boolean) =>
      bystanderViolations([{ guest: "vm1", run, mayStall }], [tally.report(5000)]).length;
    expect([count("a", true), count("a", false), count("b", true)]).toEqual([0, 1, 1]);
  });
});

describe("the soak test's administrator", () => {
  it("takes every kind of step, the same for the same seed", () => {
    expect(drawSteps(7, 500)).toEqual(drawSteps(7, 500));
    expect(drawSteps(7, 20)).not.toEqual(drawSteps(8, 20));
    expect(new Set(drawSteps(7, 500, STEP_KINDS).map(({ kind }) => kind))).toEqual(new Set(STEP_KINDS));
  });

  it("leaves other kinds out of each round, but never the healing", () => {
    const rounds = Array.from({ length: 30 }, (_, seed) => drawKinds(seed, STEP_KINDS));
    for (const kind of STEP_KINDS) {
      const count = rounds.filter((kinds) => kinds.includes(kind)).length;
      expect([kind, count > 0, count === rounds.length]).toEqual([kind, true, kind === "heal"]);
    }
  });

  it("never names the bystander, types on no failed host, and undoes everything when it heals", () => {
    let model = MODEL;
    for (const step of [...drawSteps(1, 2000), HEAL]) {
      for (const action of actionsOf(step, model, viewOf())) {
        expect(commandLine(action)).not.toContain(BYSTANDER);
        if (action.kind === "command" && action.ends === undefined)
          expect(action.host).not.toBe(model.fault?.host);
        model = modelAfter(model, action, true);
      }
    }
    expect(model).toMatchObject({ fault: null, holds: [] });
  });
});

it("a failing sequence is shrunk to the steps that it needs", async () => {
  const fails = (steps: readonly number[]) =>
    Promise.resolve([3, 11, 19].every((step) => steps.includes(step)) ? steps : null);
  const all = Array.from({ length: 20 }, (_, index) => index);
  expect(await shrink(all, fails, () => true)).toEqual([3, 11, 19]);
  expect(await shrink(all, fails, () => false)).toEqual(all);
});
