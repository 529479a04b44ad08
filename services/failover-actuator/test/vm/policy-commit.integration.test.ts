/** `vm policy` writes to two stores. It changes both or neither, or says what it knows. */
import { NOTHING_CHANGED, QuorateError } from "@quorate/contracts";
import { revisionDigest, setVmRules } from "@quorate/corosync-conf";
import type { Bus } from "@quorate/runtime";
import { CLUSTER_CONF, mentioning } from "@quorate/testing";
import { beforeEach, expect, it } from "vitest";
import { commitPolicy } from "../../src/vm/commands/policy-commit.ts";

const withoutVersion = (text: string) => text.replace(/^\s*config_version.*\n/m, "");
const START = `${withoutVersion(CLUSTER_CONF)}machines {\nvm {\nname: web\n# Ask Anna first.\nmax_restarts: 5\n}\n}\n`;

/** What a store does with a request. `lost` is carried out, and `silent` is not; neither is confirmed. */
type Behaviour = "commits" | "refuses" | "lost" | "silent" | "electing";

let configuration: string;
let version: number;
let prio: number | null;
let behaviours: { config: Behaviour[]; record: Behaviour[] };
let beforeRecord: () => void;

function behave(store: keyof typeof behaviours, commit: () => void): void {
  const behaviour = behaviours[store].shift() ?? "commits";
  if (behaviour === "refuses")
    throw new QuorateError("UNSAFE", `The ${store} refuses. ${NOTHING_CHANGED}`, "");
  if (behaviour === "electing") throw new QuorateError("NOT_MASTER", "There is no master.", "");
  if (behaviour !== "silent") commit();
  if (behaviour !== "commits")
    throw new QuorateError("REQUEST_TIMEOUT", "No quorum confirmed it in time.", "");
}

/** Plays the config-distributor. */
async function request(_service: string, verb: string, _node: number, { text = "" }: { text?: string }) {
  const ref = () => ({ term: 1, version, digest: revisionDigest(configuration) });
  if (verb === "status") return { stored: ref(), committed: ref(), text: configuration };
  behave("config", () => {
    if (withoutVersion(text) !== configuration)
      [configuration, version] = [withoutVersion(text), version + 1];
  });
  return { ref: ref() };
}

async function commitRecord(): Promise<void> {
  beforeRecord();
  behave("record", () => (prio = 7));
}

beforeEach(() => {
  [configuration, version, prio, beforeRecord] = [START, 1, null, () => {}];
});

/** Returns the committed version of the configuration, or null if it has stayed, or the error. */
function policy(config: Behaviour[], record: Behaviour[], setsPrio = true): Promise<unknown> {
  behaviours = { config, record };
  return commitPolicy(
    { bus: { nodeId: 4, request } as unknown as Bus, by: null },
    "web",
    (document) => setVmRules(document, "web", { max_restarts: "9", on_shutdown: "stay-off" }),
    setsPrio ? commitRecord : null,
  ).catch((error: unknown) => error);
}

const hasNewRules = () => /max_restarts: 9\s+on_shutdown: stay-off/.test(configuration);

it.each<[string, Behaviour[], Behaviour[]]>([
  ["both answer", [], []],
  ["an answer of each is lost", ["lost"], ["lost"]],
  ["a master is elected in between", [], ["electing"]],
])("changes both if %s", async (_, config, record) => {
  expect(await policy(config, record)).toBe(2);
  expect([hasNewRules(), prio, version]).toEqual([true, 7, 2]);
});

it("calls it a change if only the answer to the first request was lost", async () => {
  expect(await policy(["lost"], [], false)).toBe(2);
  expect(await policy([], [], false)).toBeNull();
});

it.each<[string, Behaviour[], Behaviour[]]>([
  ["the configuration refuses", ["refuses"], []],
  ["the record refuses", [], ["refuses"]],
  ["the record refuses, and the configuration's answers are lost", ["lost", "commits", "lost"], ["refuses"]],
])("changes neither if %s", async (_, config, record) => {
  expect(await policy(config, record)).toMatchObject({ code: "UNSAFE" });
  expect([configuration, prio]).toEqual([START, null]);
});

it("does not take back what somebody else has set meanwhile", async () => {
  beforeRecord = () => {
    configuration = configuration.replace("max_restarts: 9", "max_restarts: 2\nready_after: 5000");
  };
  await policy([], ["refuses"]);
  expect(configuration).toBe(START.replace("max_restarts: 5", "max_restarts: 2\nready_after: 5000"));
});

it.each<[string, Behaviour[], Behaviour[], string, boolean]>([
  ["whether the rules of web were changed", ["silent", "refuses"], [], "REQUEST_TIMEOUT", false],
  ["not known whether --prio", [], ["silent", "refuses"], "REQUEST_TIMEOUT", true],
  [
    "whether the rules were taken back",
    ["commits", "silent", "silent"],
    ["refuses"],
    "REQUEST_TIMEOUT",
    true,
  ],
  ["could not be taken back", ["commits", "refuses"], ["refuses"], "PARTLY_DONE", true],
])("says: %s, and finishes when it is repeated", async (words, config, record, code, areRulesChanged) => {
  const error = await policy(config, record);
  expect(error).toMatchObject({ code, message: mentioning(words) });
  expect(String(error)).not.toContain(NOTHING_CHANGED);
  expect([hasNewRules(), prio]).toEqual([areRulesChanged, null]);
  expect(await policy([], [])).not.toBeInstanceOf(Error);
  expect([hasNewRules(), prio]).toEqual([true, 7]);
});
