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
import { runningHosts, withUnprotected } from "./hosts.ts";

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
  /** Whether version 1 is a directory installation instead of a package. */
  readonly isFromDirectory: boolean;
  version: string | null = "1";
  runs = "1";
  before: string | null = null;
  next: string | null = null;

  constructor(isFromDirectory: boolean) {
    this.isFromDirectory = isFromDirectory;
  }

  get isPackaged(): boolean {
    return this.version !== null && !(this.isFromDirectory && this.version === "1");
  }

  get folder(): string | null {
    return this.isFromDirectory && this.version !== "1" ? "1" : null;
  }

  /** Splits a step into the atomic actions of its script. A half-installed package has no version. */
  actsOf(step: UpgradeStep, version: string): (() => void)[] {
    switch (step.kind) {
      case "keep":
        if (!this.isPackaged) throw new Error(`${step.host} has no package to keep`);
        return [() => (this.before = this.version)];
      case "bring":
        return [() => (this.next = version)];
      case "install":
        if (this[step.from] !== step.version) throw new Error(`${step.host} has no ${step.version}`);
        // The package is only removed once the directory's programs are running.
        if (step.from === "folder")
          return [() => (this.runs = step.version), () => (this.version = step.version)];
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
  it("is refused while a VM is unprotected: the other version may not know that", () => {
    const members = membersOf((host, facts) => (host === "b" ? withUnprotected(facts, 2) : {}));
    const { findings } = planUpgrade(members, { version: "0.0.9", from: "before" });
    expect(findings).toMatchObject([{ code: "UNSAFE", isFatal: true }]);
  });

  it("touches one host at a time, the master last, and can finish or roll back wherever it is interrupted", async () => {
    const command = fc.record({ isBack: fc.boolean(), acts: fc.nat({ max: 30 }) });
    await fc.assert(
      fc.property(
        fc.array(command, { maxLength: 8 }),
        fc.boolean(),
        fc.boolean(),
        (commands, endsBack, isDirectory) => {
          const world = new Map(["a", "b", "c"].map((name) => [name, new Host(isDirectory)]));
          const members = () =>
            membersOf((name) => {
              const host = world.get(name) ?? new Host(isDirectory);
              const { version, runs, before, next, folder: directory, isPackaged } = host;
              const oldPrograms = runs === version ? [] : ["journal"];
              return { version, isPackaged, packages: { before, next, folder: directory }, oldPrograms };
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
              from: isBack ? (isDirectory ? "folder" : "before") : "next",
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
        },
      ),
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
        "0.1.0",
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
