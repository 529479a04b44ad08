import { expect, it } from "vitest";
import type { HostFacts } from "../src/plan/inspect/facts.ts";
import { featuresBefore, lackingFeatures } from "../src/index.ts";
import { runningHosts } from "./hosts.ts";

const USE = { feature: "wide-names", message: "The VM a b has a blank in its name.", remedy: "Rename it." };
const HOSTS = [...runningHosts().values()];
const using = (facts: HostFacts): HostFacts => ({
  ...facts,
  status: facts.status && { ...facts.status, featuresInUse: [USE] },
});

it("refuses a version once for a feature in use that it lacks, however many hosts report the use", () => {
  expect(lackingFeatures([null, ...HOSTS.map(using)], "1", ["other"])).toMatchObject([
    { code: "UNSAFE", remedy: USE.remedy, isFatal: true },
  ]);
});

it("accepts a version that has the feature, and any version while no feature is in use", () => {
  expect(lackingFeatures(HOSTS.map(using), "1", [USE.feature])).toEqual([]);
  expect(lackingFeatures(HOSTS, "1", [])).toEqual([]);
});

it("counts a feature of the previous version only if every host has saved a package with it", () => {
  const saved = [["a", "b"], ["b"], ["b", "c"]];
  expect(
    featuresBefore(HOSTS.map((facts, index) => ({ ...facts, featuresBefore: saved[index] ?? [] }))),
  ).toEqual(["b"]);
});
