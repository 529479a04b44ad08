/** `vm policy` writes to two stores. It changes both or neither, or says what it knows. */
import { EXIT_CODES, QuorateError } from "@quorate/contracts";
import { revisionDigest } from "@quorate/corosync-conf";
import { known, record, report } from "@quorate/queries/test/vm-fixture";
import type { Bus } from "@quorate/runtime";
import { CLUSTER_CONF, mentioning } from "@quorate/testing";
import { beforeAll, beforeEach, expect, it } from "vitest";
import { runProgram } from "../run-program.ts";
import { quorum } from "../status-fixture.ts";
import { LocalBus } from "./local-bus.ts";
import { serveCommands } from "./serve-commands.ts";

const withoutVersion = (text: string) => text.replace(/^\s*config_version.*\n/m, "");
const START = `${withoutVersion(CLUSTER_CONF)}machines {\nvm {\nname: web\n# Ask Anna first.\nmax_restarts: 5\n}\n}\n`;

/** What a store does with a request. `lost` is carried out, and `silent` is not; neither is confirmed. */
type Behaviour = "commits" | "refuses" | "lost" | "silent" | "electing";

const node = new LocalBus();
let bus: Bus;
let configuration: string;
let version: number;
let prio: number | null;
let behaviours: { config: Behaviour[]; record: Behaviour[] };
let beforeRecord: () => void;

function behave(store: keyof typeof behaviours, commit: () => void): void {
  const behaviour = behaviours[store].shift() ?? "commits";
  if (behaviour === "refuses")
    throw new QuorateError("UNSAFE", `The ${store} refuses. Nothing was changed.`, "");
  if (behaviour === "electing") throw new QuorateError("NOT_MASTER", "There is no master.", "");
  if (behaviour !== "silent") commit();
  if (behaviour !== "commits")
    throw new QuorateError("REQUEST_TIMEOUT", "No quorum confirmed it in time.", "");
}

beforeAll(async () => {
  await node.start();
  bus = await node.connect(4);
  const ref = () => ({ term: 1, version, digest: revisionDigest(configuration) });
  bus.serve("failover-actuator", "machines", () => {
    const reports = [report(2, [], []), report(4, [record("web")], ["web"]), report(8, [], [])];
    const withRules = reports.map((each) => ({ ...each, features: ["vm-rules"] }));
    return known({ reports: withRules, table: [], blocked: [], recorded: [] });
  });
  bus.serve("quorum-evaluator", "status", () => ({ quorum: { ...quorum, leader: 4 } }));
  bus.serve("config-distributor", "status", () => ({
    stored: ref(),
    committed: ref(),
    fileNote: null,
    text: configuration,
    problems: [],
  }));
  bus.serve("config-distributor", "propose", ({ text }) => {
    behave("config", () => {
      if (withoutVersion(text) !== configuration)
        [configuration, version] = [withoutVersion(text), version + 1];
    });
    return { ref: ref() };
  });
  serveCommands(bus, (command) => {
    beforeRecord();
    behave("record", () => (prio = command.kind === "policy" ? (command.prio ?? null) : null));
  });
  await bus.barrier();
  return () => node.remove();
});

beforeEach(() => {
  [configuration, version, prio, beforeRecord] = [START, 1, null, () => {}];
});

async function policy(config: Behaviour[], record: Behaviour[], flags = "--prio 7") {
  behaviours = { config, record };
  const line = `vm policy web --max-restarts 9 --on-shutdown stay-off ${flags}`.trim();
  const { code, out } = await runProgram(...line.split(" "), ...node.where, "--json");
  return { code, json: JSON.parse(out) };
}

const hasNewRules = () => /max_restarts: 9\s+on_shutdown: stay-off/.test(configuration);

it.each<[string, Behaviour[], Behaviour[]]>([
  ["both answer", [], []],
  ["an answer of each is lost", ["lost"], ["lost"]],
  ["a master is elected in between", [], ["electing"]],
])("changes both if %s", async (_, config, record) => {
  expect(await policy(config, record)).toMatchObject({ code: 0, json: { changed: true, prio: 7 } });
  expect([hasNewRules(), prio, version]).toEqual([true, 7, 2]);
});

it("calls it a change if only the answer to the first request was lost", async () => {
  expect((await policy(["lost"], [], "")).json).toMatchObject({ changed: true });
  expect((await policy([], [], "")).json).toMatchObject({ changed: false });
});

it.each<[string, Behaviour[], Behaviour[]]>([
  ["the configuration refuses", ["refuses"], []],
  ["the record refuses", [], ["refuses"]],
  ["the record refuses, and the configuration's answers are lost", ["lost", "commits", "lost"], ["refuses"]],
])("changes neither if %s", async (_, config, record) => {
  expect((await policy(config, record)).code).toBe(EXIT_CODES.unsafeWithoutForce);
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
  const { error } = (await policy(config, record)).json;
  expect(error).toMatchObject({ code, message: mentioning(words) });
  expect(error.message).not.toContain("Nothing was changed");
  expect([hasNewRules(), prio]).toEqual([areRulesChanged, null]);
  expect((await policy([], [])).code).toBe(0);
  expect([hasNewRules(), prio]).toEqual([true, 7]);
});
