import { LIMITED_TOKENS_FEATURE, ROUTES_FEATURE } from "@quorate/contracts";
import { expect, it } from "vitest";
import type { HostFacts } from "../src/plan/inspect/facts.ts";
import { featuresBefore, lackingFeatures } from "../src/index.ts";
import { readInspection } from "../src/plan/inspect/parse.ts";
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

it("refuses a version without routes or limited tokens while there is one, also without VM management", () => {
  const inspected = (routes?: object[], document = "") => {
    const status = {
      summary: "",
      cluster: "c",
      node: { id: 2 },
      leader: 2,
      view: null,
      clusterIp: { state: "present", gate: "open", routes },
      service: { state: "none" },
      machines: null,
      degraded: [],
    };
    return [
      readInspection(`\nM status\n${JSON.stringify(status)}\nM document\n${btoa(document)}\nM end\n`, "M", 0),
    ];
  };
  expect(lackingFeatures(inspected([{}]), "1", [])).toMatchObject([{ code: "UNSAFE", isFatal: true }]);
  expect(lackingFeatures(inspected([{}]), "1", [ROUTES_FEATURE])).toEqual([]);
  expect(lackingFeatures(inspected(), "1", [])).toEqual([]);
  const withToken = (section: string) => inspected(undefined, `console {\n${section} {\nname: anna\n}\n}\n`);
  expect(lackingFeatures(withToken("limited_token"), "1", [])).toMatchObject([
    { remedy: expect.stringContaining("quorate token revoke anna") },
  ]);
  expect(lackingFeatures(withToken("limited_token"), "1", [LIMITED_TOKENS_FEATURE])).toEqual([]);
  expect(lackingFeatures(withToken("token"), "1", [])).toEqual([]);
});

it("counts a feature of the previous version only if every host has saved a package with it", () => {
  const saved = [["a", "b"], ["b"], ["b", "c"]];
  expect(
    featuresBefore(HOSTS.map((facts, index) => ({ ...facts, featuresBefore: saved[index] ?? [] }))),
  ).toEqual(["b"]);
});
