import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Decision, JOURNAL_FILE, type Reason } from "@quorate/contracts";
import { JournalStore } from "@quorate/journal-file";
import { createLogger, createLogin, Metrics, serveHealth, writeRunFileSync } from "@quorate/runtime";
import { mentioning } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ConsoleLoader } from "../src/console-loader.ts";

const CLUSTER = `totem {
version: 2
cluster_name: test
}
cluster_ip {
address: 10.0.0.9
}
nodelist {
node {
ring0_addr: 10.0.0.4
nodeid: 4
}
node {
ring0_addr: 10.0.0.8
nodeid: 8
}
node {
ring0_addr: 10.0.0.2
nodeid: 2
}
}
`;
const NAME = "<img src=x onerror=alert(1)>";

let directory: string;
let loader: ConsoleLoader;
let server: { port: number; close(): Promise<void> };
/** A server that behaves like the listener on a cluster address. */
let network: typeof server;
const recorded: Reason[] = [];
const orders = () => recorded.filter(({ code }) => code === "CONSOLE_ORDER");

/** A token's section in the configuration. Its secret is its name. */
const token = (name: string, role: string) =>
  `token {\nname: ${name}\nrole: ${role}\nfingerprint: ${createHash("sha256").update(name).digest("hex")}\n}\n`;

function decision(seq: number, message: string): Decision {
  return {
    run: "0123456789abcdef/quorum-evaluator/7-1",
    seq,
    service: "quorum-evaluator",
    node: 4,
    bootId: "0123456789abcdef",
    wallMs: Date.now() - 60_000 + seq,
    monoUs: seq * 1000,
    code: "MASTER_KNOWN",
    message,
    facts: { term: 2 },
    event: "quorum.master_changed",
    old: null,
    new: 2,
    eventId: null,
    causeId: null,
    term: 2,
    view: "2.1",
    config: 1,
  };
}

/** This does not use `fetch`, which does not let the caller set the Host header. */
function ask(
  path: string,
  headers: Record<string, string> = {},
  method = "GET",
  body = "",
  port = server.port,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const asked = request({ host: "127.0.0.1", port, path, headers, method }, resolve);
    asked.on("error", reject);
    asked.end(body);
  });
}

async function answer(
  path: string,
  headers?: Record<string, string>,
  method?: string,
  body?: string,
  port?: number,
) {
  const response = await ask(path, headers, method, body, port);
  let text = "";
  for await (const chunk of response.setEncoding("utf8")) text += chunk;
  return { code: response.statusCode, text, headers: response.headers };
}

function post(path: string, content: object, headers: Record<string, string> = {}, port?: number) {
  const given = { "content-type": "application/json", ...headers };
  return answer(path, given, "POST", JSON.stringify(content), port);
}

/** Reads the event stream up to the first event named `upTo`. */
async function events(upTo: string, lastEventId = ""): Promise<{ id: string; text: string }> {
  const response = await ask("/api/v1/stream", lastEventId === "" ? {} : { "last-event-id": lastEventId });
  let text = "";
  for await (const chunk of response.setEncoding("utf8")) {
    text += chunk;
    if (new RegExp(`event: ${upTo}\ndata: .*\n\n`).test(text)) break;
  }
  response.destroy();
  return { id: /^id: (.*)$/m.exec(text)?.[1] ?? "", text };
}

describe("the console of a node whose other services are down", () => {
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), "quorate-console-"));
    const [stateDir, runDir] = [join(directory, "state"), join(directory, "run")];
    mkdirSync(stateDir);
    mkdirSync(runDir);
    const node = { nodeId: 4, clusterName: "test", keysDir: "", configFile: "", busPort: 0, healthBase: 0 };
    writeRunFileSync(join(runDir, "node.json"), { ...node, stateDir, runDir }, 0o600);
    const { store } = JournalStore.open(join(stateDir, JOURNAL_FILE));
    store.insert([decision(1, `Node 2 leads, says ${NAME}.`)]);
    store.close();
    const authkeyFile = join(directory, "authkey");
    writeFileSync(authkeyFile, "k".repeat(128));
    writeFileSync(join(directory, "route-password"), "p".repeat(43));
    loader = new ConsoleLoader({
      runDir,
      stateDir,
      authkeyFile,
      record: (reason) => void recorded.push(reason),
    });
    const serve = async (listener: "loopback" | "address") => {
      const logger = createLogger({ service: "journal", node: 4 });
      const health = serveHealth(
        { service: "journal", healthBase: 0, logger },
        {
          metrics: new Metrics("journal", 4),
          readiness: () => ({ ok: true, message: "" }),
          extend: (on) => loader.mount(on, listener),
          delayMs: 0,
        },
      );
      return { port: (await health.opened) ?? 0, close: () => health.close() };
    };
    [server, network] = await Promise.all([serve("loopback"), serve("address")]);
  });
  afterAll(async () => {
    await loader.close();
    await Promise.all([server.close(), network.close()]);
    rmSync(directory, { recursive: true, force: true });
  });

  it("answers from the journal, and reports the rest as unknown or unreachable", async () => {
    const { code, text } = await answer("/api/v1/status");
    expect(code).toBe(200);
    expect(JSON.parse(text)).toMatchObject({ role: "unknown", quorate: "unknown", ages: { quorum: null } });
    const why = await answer("/api/v1/why?about=term:2");
    expect(JSON.parse(why.text)).toMatchObject({ sentence: expect.stringContaining("node 2") });
    const plan = await answer("/api/v1/plan?if=node%202%20down");
    expect([plan.code, JSON.parse(plan.text)]).toMatchObject([503, { error: { code: "BUS_UNREACHABLE" } }]);
  });

  it("rejects unknown and invalid requests with errors in the format of --json", async () => {
    const codes = [
      ["/nothing", 404],
      ["/api/v1/why?about=term:99", 404],
      ["/api/v1/why?abuot=term:2", 400],
      [`/api/v1/why?about=${"x".repeat(10_000)}`, 400],
      [`/api/v1/config/version?digest=${"0".repeat(64)}`, 404],
      ["/api/v1/config/version?digest=../../evaluator.json", 400],
      ["/api/v1/links", 503],
      ["/api/v1/plan", 400],
      ["/api/v1/plan?if=node%202%20up", 400],
    ] as const;
    for (const [path, code] of codes) {
      const refused = await answer(path);
      expect([path, refused.code]).toEqual([path, code]);
      expect(JSON.parse(refused.text)).toMatchObject({ error: { message: expect.any(String) } });
    }
    for (const method of ["POST", "PUT", "DELETE"]) {
      expect((await answer("/api/v1/status", {}, method)).code).toBe(404);
    }
  });

  it("rejects a foreign Host header, and restricts the page to its own origin", async () => {
    const stranger = await answer("/api/v1/status", { host: "rebound.example:7405" });
    expect([stranger.code, stranger.text]).toEqual([421, expect.not.stringContaining('quorate":')]);
    expect((await answer("/api/v1/stream", { host: "127.0.0.1.example" })).code).toBe(421);
    const own = await answer("/api/v1/status", { host: "localhost:8080" });
    expect(own.code).toBe(200);
    expect(own.headers["content-security-policy"]).toMatch(/^default-src 'none'; script-src 'self';/);
    expect(own.headers["access-control-allow-origin"]).toBeUndefined();
    // /metrics has always accepted any host name, which Prometheus needs.
    expect((await answer("/metrics", { host: "node-4:7405" })).code).toBe(200);
  });

  it("sends a client that reconnects only the decisions that it missed", async () => {
    const first = await events("decisions");
    expect(first.text).toContain(NAME);
    const second = decision(2, "Node 8 leads.");
    loader.onDecision(second);
    const again = await events("decisions", first.id);
    expect(again.text).toContain("Node 8 leads.");
    expect(again.text).not.toContain(NAME);
    expect((await events("decisions", "of-another-process")).text).toContain(NAME);
    expect((await events("status", again.id)).text).toContain('"quorate":"unknown"');
  });

  it("accepts a login link once, runs the user's commands, and records who gave them", async () => {
    const order = { action: "node.drain", node: 8, for: "1h" };
    expect((await post("/api/v1/actions", order)).code).toBe(403);
    const { secret } = createLogin(join(directory, "run"), "anna");
    const login = await post("/api/v1/session", { secret });
    expect([login.code, JSON.parse(login.text)]).toMatchObject([200, { by: "anna", role: "operator" }]);
    expect(login.headers["set-cookie"]?.[0]).toMatch(/^quorate-\w+=.*; HttpOnly; SameSite=Strict$/);
    expect((await post("/api/v1/session", { secret })).code).toBe(403);
    const [cookie = ""] = login.headers["set-cookie"]?.[0]?.split(";") ?? [];
    expect(JSON.parse((await answer("/api/v1/session", { cookie })).text)).toMatchObject({
      session: { by: "anna" },
      isNeeded: false,
    });
    for (const forged of [`${cookie}x`, cookie.replace("=", "=x"), cookie.replace(/\..*/, "")]) {
      expect((await post("/api/v1/actions", order, { cookie: forged })).code).toBe(403);
    }
    expect((await post("/api/v1/actions", order, { cookie, origin: "http://127.0.0.1:9" })).code).toBe(403);
    expect((await post("/api/v1/actions", { ...order, node: "8; reboot" }, { cookie })).code).toBe(400);
    expect(orders()).toEqual([]);
    // The command runs, and fails because no service is there to receive its request.
    const refused = await post("/api/v1/actions", order, { cookie });
    expect([refused.code, JSON.parse(refused.text)]).toMatchObject([
      409,
      { error: { code: "BUS_UNREACHABLE" } },
    ]);
    const streamed = await post("/api/v1/actions", order, { cookie, accept: "application/x-ndjson" });
    const lines = streamed.text
      .split("\n")
      .flatMap((line) => (line === "" ? [] : [JSON.parse(line) as object]));
    expect(lines).toEqual([
      { text: expect.stringMatching(/^quorate: .*\n {2}what to do: /) },
      { exitCode: 69 },
    ]);
    expect(orders().at(-1)?.message).toMatch(/^anna .*: quorate node drain 8 --for 1h --leave-local$/);
  });

  it("previews what an action would do", async () => {
    const preview = await answer("/api/v1/actions?action=node.confirm-off&node=8");
    expect(JSON.parse(preview.text)).toMatchObject({
      command: "quorate node confirm-off 8 --yes",
      effects: [expect.stringContaining("switched off"), expect.anything(), expect.anything()],
      typed: "8",
    });
    const restart = await answer("/api/v1/actions?action=vm.restart&vm=web");
    expect(JSON.parse(restart.text)).toMatchObject({ command: "quorate vm restart web" });
    const odd = await answer(`/api/v1/actions?action=vm.stop&vm=${encodeURIComponent("-f $(x)'")}`);
    expect(JSON.parse(odd.text)).toMatchObject({ command: String.raw`quorate vm stop -- '-f $(x)'\'''` });
    expect((await answer("/api/v1/actions?action=vm.explode&vm=a")).code).toBe(400);
  });

  it("sets a VM's move policy with a command that the CLI accepts", async () => {
    const { secret } = createLogin(join(directory, "run"), "anna");
    const login = await post("/api/v1/session", { secret });
    const cookie = login.headers["set-cookie"]?.[0]?.split(";")[0] ?? "";
    for (const move of ["live", "restart", "live-or-restart"]) {
      const preview = await answer(`/api/v1/actions?action=vm.policy&vm=web&prio=7&move=${move}`);
      expect(JSON.parse(preview.text)).toMatchObject({
        command: `quorate vm policy --prio 7 --move ${move} web`,
      });
    }
    // The page sends every field as text.
    const action = { action: "vm.policy", vm: "web", prio: "7", move: "live-or-restart" };
    expect((await post("/api/v1/actions", { ...action, move: "never" }, { cookie })).code).toBe(400);
    // The CLI gets as far as the bus. Arguments that it did not accept would be a USAGE error.
    const result = await post("/api/v1/actions", action, { cookie });
    expect([result.code, JSON.parse(result.text)]).toMatchObject([
      409,
      { error: { code: "BUS_UNREACHABLE" } },
    ]);
    expect(recorded.at(-1)?.facts).toMatchObject({
      command: "quorate vm policy --prio 7 --move live-or-restart web",
    });
  });

  it("sets a VM's rules with a command that the CLI accepts, and keeps their values as text", async () => {
    const { secret } = createLogin(join(directory, "run"), "anna");
    const login = await post("/api/v1/session", { secret });
    const cookie = login.headers["set-cookie"]?.[0]?.split(";")[0] ?? "";
    const set = (fields: object) =>
      post("/api/v1/actions", { action: "vm.policy", vm: "web", ...fields }, { cookie });
    const result = await set({
      ...{
        relocate_after: "30s",
        after: ["none"],
        after_timeout: "5m",
        probe: "--prio 9",
        probe_grace: "default",
      },
      ...{
        probe_timeout: "20s",
        ready_after: "0",
        on_failure: "restart",
        max_restarts: 0,
        on_shutdown: "stay-off",
      },
      ...{ hosts: [2, "node-4"], prefer: [], failback: false, clear_rules: true },
    });
    expect(JSON.parse(result.text)).toMatchObject({ error: { code: "BUS_UNREACHABLE" } });
    expect(recorded.at(-1)?.facts).toMatchObject({
      command: mentioning(
        "--after=none,",
        "'--probe=--prio 9'",
        "--max-restarts=0",
        "--hosts=2,node-4",
        "--failback=no",
        "--clear-rules",
      ),
    });
    for (const invalid of [{}, { clear_rules: false }, { afterr: "db" }, { probe: "a\0" }, { after: null }])
      expect([invalid, (await set(invalid)).code]).toEqual([invalid, 400]);
  });

  it("passes a pasted definition to the command, and rejects an oversized one without running it", async () => {
    const { secret } = createLogin(join(directory, "run"), "anna");
    const login = await post("/api/v1/session", { secret });
    const cookie = login.headers["set-cookie"]?.[0]?.split(";")[0] ?? "";
    const define = (xml: string) => post("/api/v1/actions", { action: "vm.define", xml }, { cookie });
    // This shows that the command read the file: it rejects invalid XML before it contacts any service.
    const refused = await define("name=web");
    expect([refused.code, JSON.parse(refused.text)]).toMatchObject([
      409,
      { error: { code: "DEFINITION_BROKEN", message: "definition.xml is not XML." } },
    ]);
    expect(JSON.parse((await define("<domain/>")).text)).toMatchObject({
      error: { code: "BUS_UNREACHABLE" },
    });
    expect(readdirSync(join(directory, "run")).filter((name) => name.startsWith("console-order"))).toEqual(
      [],
    );
    const before = orders().length;
    for (const [size, code] of [
      [300_000, 400],
      [2_000_000, 413],
    ] as const) {
      const large = await define("x".repeat(size));
      expect([large.code, JSON.parse(large.text)]).toMatchObject([code, { error: { code: "USAGE" } }]);
    }
    expect((await post("/api/v1/actions", { action: "vm.define" }, { cookie })).code).toBe(400);
    const planned = await post(
      "/api/v1/actions/preview",
      { action: "vm.define", xml: "name=web" },
      { cookie },
    );
    expect(JSON.parse(planned.text)).toMatchObject({
      effects: [],
      obstacles: [expect.stringContaining("is not XML")],
    });
    const foreign = { cookie, origin: "http://127.0.0.1:1" };
    expect((await post("/api/v1/actions/preview", { action: "vm.define", xml: "x" }, foreign)).code).toBe(
      403,
    );
    expect(orders()).toHaveLength(before);
    // Another origin can send a GET, so that runs no command on the XML.
    const preview = await answer("/api/v1/actions?action=vm.define&xml=text", { cookie });
    expect(JSON.parse(preview.text)).toMatchObject({
      command: "quorate vm define definition.xml",
      effects: [],
      obstacles: [],
    });
  });

  it("requires a token over the network, and ends the session when the token is removed", async () => {
    const configuration = join(directory, "state", "config", "running.conf");
    const write = (tokens: string) => writeFileSync(configuration, `${CLUSTER}console {\n${tokens}}\n`);
    mkdirSync(join(directory, "state", "config"));
    write(token("wall", "viewer") + token("shift", "operator"));
    const status = (cookie: string) => answer("/api/v1/status", { cookie }, "GET", "", network.port);
    for (const path of ["status", "stream", "actions?action=arm", "plan", "nothing"]) {
      expect([path, (await answer(`/api/v1/${path}`, {}, "GET", "", network.port)).code]).toEqual([
        path,
        403,
      ]);
    }
    expect((await answer("/", {}, "GET", "", network.port)).code).not.toBe(403);
    const login = async (secret: string) => {
      const { code, headers } = await post("/api/v1/session", { secret }, {}, network.port);
      expect([code, headers["set-cookie"]?.[0]]).toEqual([200, expect.stringMatching(/; Secure$/)]);
      return headers["set-cookie"]?.[0]?.split(";")[0] ?? "";
    };
    const [wall, shift] = [await login("wall"), await login("shift")];
    expect((await status(wall)).code).toBe(200);
    const order = { action: "arm" };
    expect((await post("/api/v1/actions", order, { cookie: wall }, network.port)).code).toBe(403);
    expect((await post("/api/v1/actions", order, { cookie: shift }, network.port)).code).toBe(409);
    write(token("shift", "operator"));
    expect([(await status(wall)).code, (await status(shift)).code]).toEqual([403, 200]);
  });

  it("takes a bearer token with its role and name, until it is revoked", async () => {
    const configuration = join(directory, "state", "config", "running.conf");
    const write = (tokens: string) => writeFileSync(configuration, `${CLUSTER}console {\n${tokens}}\n`);
    write(token("wall", "viewer") + token("shift", "operator"));
    const read = (authorization: string, port = network.port) =>
      answer("/api/v1/status", { authorization }, "GET", "", port);
    const act = (secret: string) =>
      post("/api/v1/actions", { action: "arm" }, { authorization: `Bearer ${secret}` }, network.port);
    expect([(await read("Bearer wall")).code, (await read("bearer  shift")).code]).toEqual([200, 200]);
    const before = orders().length;
    const fingerprint = createHash("sha256").update("shift").digest("hex");
    const { secret: link } = createLogin(join(directory, "run"), "anna");
    for (const wrong of ["shif", "shift x", "", fingerprint, link]) {
      const { code, headers } = await act(wrong);
      expect([wrong, code, headers["www-authenticate"]]).toEqual([wrong, 401, mentioning("Bearer")]);
    }
    expect((await act("wall")).code).toBe(403);
    expect(orders()).toHaveLength(before);
    // The command runs, and fails because no service is there.
    expect((await act("shift")).code).toBe(409);
    expect(orders().at(-1)).toMatchObject({ code: "CONSOLE_ORDER", facts: { by: "shift" } });
    // A proxy's own login neither admits nor hinders.
    expect([(await read("Basic d2FsbA==")).code, (await read("Basic eA==", server.port)).code]).toEqual([
      403, 200,
    ]);
    write(token("wall", "viewer"));
    expect([(await act("shift")).code, (await read("Bearer shift", server.port)).code]).toEqual([401, 401]);
    expect((await read("Bearer wall")).code).toBe(200);
  });

  it("accepts a valid login after any number of wrong ones", async () => {
    for (let count = 0; count < 100; count += 1)
      expect((await post("/api/v1/session", { secret: String(count) })).code).toBe(403);
    expect((await post("/api/v1/session", { secret: "wall" })).code).toBe(200);
  });

  it.each([
    ["session", 413],
    ["actions", 403],
    ["nothing", 403],
  ])("does not wait for a stranger's large body for %s", async (path, code) => {
    const headers = { "content-type": "application/json", "content-length": "100000", connection: "close" };
    expect((await answer(`/api/v1/${path}`, headers, "POST", "{", network.port)).code).toBe(code);
  });

  it("keeps the connection of a user who has logged in, and admits another, during a flood", async () => {
    const bearer = { authorization: "Bearer wall" };
    const stream = (await ask("/api/v1/stream", bearer, "GET", "", network.port)).resume();
    const flood = Array.from({ length: 200 }, () => connect(network.port, "127.0.0.1").on("error", () => {}));
    await expect
      .poll(() => flood.filter((socket) => !socket.resume().closed).length)
      .toBeLessThanOrEqual(128);
    const { code } = await answer(
      "/api/v1/status",
      { ...bearer, connection: "close" },
      "GET",
      "",
      network.port,
    );
    expect([code, stream.closed]).toEqual([200, false]);
    for (const socket of [stream, ...flood]) socket.destroy();
  });
});
