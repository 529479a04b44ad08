import { mentioning } from "@quorate/testing";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  clusterOf,
  hostOf,
  type Member,
  planUpgrade,
  type Upgrade,
  type UpgradeStep,
  versionBefore,
  healthBaseline,
  findRegression,
} from "../src/index.ts";
import type { HostFacts } from "../src/plan/inspect/facts.ts";
import { runningHosts } from "./hosts.ts";

const HOSTS = runningHosts();
const CLUSTER = clusterOf(HOSTS);

function membersOf(change: (host: string, facts: HostFacts) => Partial<HostFacts> | null): Member[] {
  if ("isFatal" in CLUSTER) throw new Error(CLUSTER.what);
  return CLUSTER.config.nodes.map((node) => {
    const host = hostOf(CLUSTER, node, HOSTS) ?? "";
    const facts = HOSTS.get(host);
    const changed = facts === undefined ? null : change(host, facts);
    return facts === undefined || changed === null
      ? { node, host, facts: null, problem: "no route" }
      : { node, host, facts: { ...facts, ...changed }, problem: null };
  });
}

/** A model of the packages stored on a host, and of the version that its processes run. */
class Host {
  version: string | null = "1";
  runs = "1";
  before: string | null = null;
  next: string | null = null;

  /** Splits a step into the atomic actions of its script. A half-installed package has no version. */
  actsOf(step: UpgradeStep, version: string): (() => void)[] {
    switch (step.kind) {
      case "keep":
        if (this.version === null) throw new Error(`${step.host} has no package to keep`);
        return [() => (this.before = this.version)];
      case "bring":
        return [() => (this.next = version)];
      case "install":
        if (this[step.from] !== step.version) throw new Error(`${step.host} has no ${step.version}`);
        return [
          () => (this.version = null),
          () => (this.version = step.version),
          () => (this.next = null),
          () => (this.runs = step.version),
        ];
      case "prove":
        return [() => (this.runs = this.version ?? this.runs)];
    }
  }
}

describe("an upgrade of all hosts", () => {
  it("is refused to a version before 1.1.0, and from one", () => {
    const findings = (installed: string, version: string) =>
      planUpgrade(
        membersOf((host) => (host === "b" ? { version: installed } : {})),
        { version, from: "next" },
      ).findings;
    const refusal = { code: "UNSAFE", isFatal: true, remedy: mentioning("1.1.0") };
    for (const old of ["0.1.0+20261226.072039", "1.0.0"]) {
      expect(findings("1.2.0", old)).toMatchObject([{ ...refusal, host: null }]);
      expect(findings(old, "1.2.0")).toMatchObject([{ ...refusal, host: "b" }]);
    }
    expect([findings("1.2.0", "1.1.0+1"), findings("1.1.0", "10.0.0")]).toEqual([[], []]);
  });

  it("touches one host at a time, the master last, and can finish or roll back wherever it is interrupted", async () => {
    const command = fc.record({ isBack: fc.boolean(), acts: fc.nat({ max: 30 }) });
    await fc.assert(
      fc.property(fc.array(command, { maxLength: 8 }), fc.boolean(), (commands, endsBack) => {
        const world = new Map(["a", "b", "c"].map((name) => [name, new Host()]));
        const members = () =>
          membersOf((name) => {
            const host = world.get(name) ?? new Host();
            const { version, runs, before, next } = host;
            const oldPrograms = runs === version ? [] : ["journal"];
            return { version, packages: { before, next }, oldPrograms };
          });
        const changing = () => [...world.values()].filter(({ version, runs }) => version !== runs).length;
        const type = (isBack: boolean, acts: number) => {
          const spec: ReturnType<typeof versionBefore> = isBack
            ? versionBefore(members())
            : { version: "2", from: "next" };
          // No host has started the upgrade yet.
          if ("isFatal" in spec)
            return expect([...world.values()].every(({ runs }) => runs === "1")).toBe(true);
          const back = isBack ? "1" : "2";
          expect(spec).toEqual({
            version: back,
            from: isBack ? "before" : "next",
          });
          const proved = new Set<string>();
          for (let left = acts; left > 0;) {
            const [part] = planUpgrade(members(), spec, proved).steps;
            if (part === undefined) return;
            for (const step of part) {
              // A master whose own upgrade was interrupted has nothing more to lose.
              const master = world.get("a");
              if (step.kind === "install" && step.host === "a" && master?.runs === master?.version)
                expect([world.get("b")?.runs, world.get("c")?.runs]).toEqual([back, back]);
              for (const act of world.get(step.host)?.actsOf(step, back) ?? []) {
                if (left === 0) return;
                act();
                left -= 1;
                expect(changing()).toBeLessThanOrEqual(1);
              }
              if (step.kind === "prove") proved.add(step.host);
            }
          }
        };
        for (const { isBack, acts } of commands) type(isBack, acts);
        type(false, 100);
        if (endsBack) type(true, 100);
        const all = [...world.values()].map(({ version, runs }) => [version, runs]);
        expect(new Set(all.flat())).toEqual(new Set([endsBack ? "1" : "2"]));
      }),
      { numRuns: 300 },
    );
  });

  it("does not start while a host is unreachable or there is no master, and skips a host that is excluded", () => {
    const spec: Upgrade = { version: "2", from: "next" };
    const away = membersOf((host) => (host === "b" ? null : {}));
    expect(planUpgrade(away, spec).findings).toMatchObject([{ host: "b", code: "HOST_UNREACHABLE" }]);
    expect(
      planUpgrade(
        away.filter(({ host }) => host !== "b"),
        spec,
      ).findings,
    ).toEqual([]);
    const mute = membersOf((_, { status }) => ({
      status: status === null ? null : { ...status, leader: null },
    }));
    expect(planUpgrade(mute, spec).findings).toMatchObject([{ code: "NOT_QUORATE" }]);
  });

  it("names the host that is worse than before", () => {
    const before = healthBaseline(membersOf((host) => ({ machines: host === "b" ? ["web"] : [] })));
    const after = (change: (host: string, facts: HostFacts) => Partial<HostFacts>) =>
      findRegression(
        before,
        membersOf((host, facts) => ({ machines: host === "c" ? ["web"] : [], ...change(host, facts) })),
        "1.1.0",
      );
    expect(after(() => ({}))).toBeNull();
    expect(after(() => ({ machines: [] }))).toEqual({
      host: "b",
      what: mentioning("web", "no host"),
    });
    expect(after((host) => (host === "c" ? { oldPrograms: ["journal"] } : {}))).toMatchObject({ host: "c" });
    const worseWith = (code: string) =>
      after((host, { status }) => {
        if (host !== "b" || status === null) return {};
        return { status: { ...status, degraded: [{ code, message: "Something is wrong.", remedy: null }] } };
      });
    expect(worseWith("link_down")).toEqual({ host: "b", what: mentioning("Something is wrong") });
    expect(worseWith("copies_differ")).toBeNull();
  });
});
