/** A command says "refused" only if nothing has changed. Without an answer it finds out, or says that it does not know. */
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { EXIT_CODES, QuorateError } from "@quorate/contracts";
import { revisionDigest } from "@quorate/corosync-conf";
import { nameOf } from "@quorate/host/identity";
import { known, record, report } from "@quorate/queries/test/vm-fixture";
import type { Bus } from "@quorate/runtime";
import { CLUSTER_CONF, mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { writeBackup } from "../../src/commands/backup/backup-file.ts";
import { runProgram } from "../run-program.ts";
import { quorum } from "../status-fixture.ts";
import { LocalBus } from "./local-bus.ts";
import { serveCommands } from "./serve-commands.ts";

const unconfirmed = () => new QuorateError("REQUEST_TIMEOUT", "No quorum confirmed it in time.", "");
const noQuorum = () => new QuorateError("NOT_QUORATE", "Nothing was changed.", "");

const WITH_VMS = `${CLUSTER_CONF}\nmachines {\n}\n`;

let node: LocalBus;
let bus: Bus;
let vms: string[];
let configuration: string;
let hasQuorum: "yes" | "no";
let features: string[];
let silent: number[];

beforeEach(async () => {
  node = new LocalBus();
  await node.start();
  bus = await node.connect(4);
  [vms, configuration, hasQuorum] = [["a", "b", "c"], WITH_VMS, "yes"];
  [features, silent] = [["safe-defaults"], []];
  bus.serve("failover-actuator", "machines", () => {
    const records = vms.map((vm) => record(vm));
    const reports = [report(2, [], []), report(4, records, vms), report(8, [], [])].map((each) => ({
      ...each,
      features,
    }));
    return known({ reports, table: [], blocked: [], recorded: [], silent });
  });
  bus.serve("quorum-evaluator", "status", () => ({ quorum: { ...quorum, leader: 4, quorate: hasQuorum } }));
  bus.serve("config-distributor", "status", () => {
    const ref = { term: 1, version: 1, digest: revisionDigest(configuration) };
    return { stored: ref, committed: ref, fileNote: null, text: configuration, problems: [] };
  });
  return () => node.remove();
});

async function quorate(...args: string[]) {
  await bus.barrier();
  const { code, out } = await runProgram(...args, ...node.where, "--json");
  return { code, json: JSON.parse(out) };
}

describe("vm define", () => {
  const stored = new Set<string>();
  afterEach(() => stored.clear());

  /** `answer` runs after the definition is stored, and may withhold the answer or fail. */
  function serveDefine(answer: (vm: string, isNew: boolean) => void | Promise<void>): void {
    bus.serve("failover-actuator", "machine-define", async ({ xml }) => {
      const vm = nameOf(xml);
      const isNew = !stored.has(vm);
      stored.add(vm);
      await answer(vm, isNew);
      return { vm, obstacles: [], changes: isNew ? ["new" as const] : [] };
    });
  }

  function filesOf(count: number): string[] {
    return Array.from({ length: count }, (_, index) => {
      const file = join(node.directory, `vm${index}.xml`);
      writeFileSync(file, `<domain><name>vm${index}</name></domain>`);
      return file;
    });
  }

  it("finds out that a definition without an answer was stored, and calls that a change", async () => {
    serveDefine((_, isNew) => {
      if (isNew) throw unconfirmed();
    });
    const { code, json } = await quorate("vm", "define", "--stopped", ...filesOf(40));
    expect(code).toBe(EXIT_CODES.ok);
    expect(json).toMatchObject({ changed: true, refused: [], unknown: [], untried: [] });
    expect(json.machines.filter(({ changed }: { changed: boolean }) => changed)).toHaveLength(40);
  });

  it("does not call it refused if only the second request is, and leaves the other files untried", async () => {
    serveDefine((_, isNew) => {
      throw isNew ? unconfirmed() : noQuorum();
    });
    const files = filesOf(40);
    const { code, json } = await quorate("vm", "define", "--stopped", ...files);
    expect(code).toBe(EXIT_CODES.unreachable);
    expect(json).toMatchObject({ changed: true, machines: [], refused: [] });
    expect(json.unknown.map(({ file }: { file: string }) => file)).toEqual(files.slice(0, stored.size));
    expect(json.untried).toEqual(files.slice(stored.size));
    expect(json.untried).not.toEqual([]);
  });

  it("goes on after it has lost its connection to the bus", async () => {
    serveDefine(async (vm, isNew) => {
      if (vm !== "vm30" || !isNew) return;
      await node.killServer();
      node.startServer();
    });
    const { code, json } = await quorate("vm", "define", "--stopped", ...filesOf(100));
    expect(json).toMatchObject({ refused: [], unknown: [], untried: [] });
    expect([code, json.machines.length, stored.size]).toEqual([EXIT_CODES.ok, 100, 100]);
  });
});

it("vm stop of several VMs is one request, whose outcome stays unknown if only its repetition is refused", async () => {
  const commands: object[] = [];
  serveCommands(bus, (command) => {
    commands.push(command);
    throw commands.length === 1 ? unconfirmed() : noQuorum();
  });
  const { json } = await quorate("vm", "stop", "a", "b", "c");
  expect(json.error).toMatchObject({ code: "REQUEST_TIMEOUT", message: mentioning("NOT_QUORATE") });
  expect(commands).toMatchObject([{ kind: "stop", vms: ["c", "b", "a"] }, { kind: "stop" }]);
});

describe("restore", () => {
  const rulesOf = (vm: string) =>
    vm === "plain" ? "" : `\tvm {\n\t\tname: ${vm}\n\t\tshutdown_grace: 5000\n\t}\n`;

  function serveProposals(afterwards = () => {}): void {
    bus.serve("config-distributor", "propose", ({ text }) => {
      configuration = text;
      afterwards();
      return { ref: { term: 1, version: 2, digest: revisionDigest(text) } };
    });
  }

  async function restore(...names: string[]) {
    const file = join(node.directory, "backup");
    const saved = names.map((vm) => ({
      vm,
      prio: 0,
      wasRunning: false,
      xml: `<domain><name>${vm}</name></domain>`,
    }));
    await writeBackup(file, {
      cluster: "c",
      madeAt: "2026-01-01T00:00:00Z",
      configuration: `${CLUSTER_CONF}\nmachines {\n${names.map(rulesOf).join("")}}\n`,
      vms: saved,
    });
    return await quorate("restore", file);
  }

  it("tells a VM that was restored without an answer from one that is unknown, refused or not tried", async () => {
    serveProposals();
    bus.serve("failover-actuator", "machine-define", ({ xml }) => {
      const vm = nameOf(xml);
      if (vm === "clash" || vms.includes(vm)) throw new QuorateError("MACHINE_EXISTS", "It exists.", "");
      if (vm === "stored") vms.push(vm);
      throw unconfirmed();
    });
    expect((await restore("stored", "clash", "lost", "last")).json).toMatchObject({
      restored: ["stored"],
      refused: [{ vm: "clash" }],
      unknown: [{ vm: "lost" }],
      untried: ["last"],
    });
  });

  it("adds no rules for a refused VM, and does not exit as if nothing was done", async () => {
    serveProposals();
    bus.serve("failover-actuator", "machine-define", ({ xml }) => {
      if (nameOf(xml) === "unsafe") throw new QuorateError("UNSAFE", "No.", "");
      return { vm: nameOf(xml), obstacles: [] };
    });
    expect((await restore("unsafe")).code).toBe(EXIT_CODES.unsafeWithoutForce);
    expect(configuration).toBe(WITH_VMS);
    expect(await restore("a", "unsafe", "web")).toMatchObject({
      code: EXIT_CODES.error,
      json: { configuration: { added: ["machines.vm"] }, restored: ["web"] },
    });
    expect(configuration.match(/(?<=name: )(a|unsafe|web)$/gm)).toEqual(["a", "web"]);
  });

  it("says so if the VMs are restored and their rules are not", async () => {
    bus.serve("config-distributor", "propose", () => Promise.reject(noQuorum()));
    bus.serve("failover-actuator", "machine-define", ({ xml }) => ({ vm: nameOf(xml), obstacles: [] }));
    expect(await restore("web")).toMatchObject({
      code: EXIT_CODES.error,
      json: { restored: ["web"], rules: { error: { code: "NOT_QUORATE" } } },
    });
  });

  it("restores nothing while a host would ignore the rules", async () => {
    features = [];
    expect((await restore("web")).json.error).toMatchObject({ code: "UNSAFE", message: mentioning("rules") });
  });

  it("names what it has added to the configuration if it then fails", async () => {
    configuration = CLUSTER_CONF;
    serveProposals(() => {
      hasQuorum = "no";
    });
    const { json } = await restore("plain");
    expect(json.error).toMatchObject({ code: "NOT_QUORATE", message: mentioning("machines") });
  });
});

it("vm forget succeeds if the request without an answer has forgotten the VM", async () => {
  let isForgotten = false;
  silent = [4];
  serveCommands(bus, () => {
    if (isForgotten) throw new QuorateError("MACHINE_UNKNOWN", "Quorate manages no VM a.", "");
    isForgotten = true;
    throw unconfirmed();
  });
  expect(await quorate("vm", "forget", "a")).toMatchObject({ code: 0, json: { wanted: "undefined" } });
});

describe("a command whose output is closed", () => {
  async function withoutReader(...args: string[]): Promise<unknown> {
    await bus.barrier();
    const main = join(import.meta.dirname, "../../src/main.ts");
    const child = spawn(process.execPath, [main, ...args, ...node.where], {
      stdio: ["ignore", "pipe", "ignore"],
    });
    child.stdout.destroy();
    await until("the command's end", () => child.exitCode !== null).finally(() => child.kill("SIGKILL"));
    return child.exitCode;
  }

  it("finishes its work, and exits with the true code", async () => {
    const asked: string[] = [];
    bus.serve("failover-actuator", "machine-unreplicate", ({ vm }) => {
      asked.push(vm);
      if (vm === "c") throw noQuorum();
      return { node: 4, paths: [], dropped: null, isRepeated: false };
    });
    expect(await withoutReader("vm", "unreplicate", "a", "b", "c", "--yes")).toBe(EXIT_CODES.notQuorate);
    expect(asked.at(-1)).toBe("c");
  });

  it("ends if it would print forever", async () => {
    expect(await withoutReader("vm", "list", "--watch")).toBe(EXIT_CODES.ok);
  });
});
