import { rmSync } from "node:fs";
import { join } from "node:path";
import { apiDocument } from "@quorate/console-server/api-document";
import { type Action, ActionSchema } from "@quorate/console-server/actions";
import { mentioning } from "@quorate/testing";
import { createLogin } from "@quorate/runtime";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { type ConsoleHost, startConsoleHosts } from "./console-hosts.ts";

const HOUR_MS = 3_600_000;
const [vm, node] = ["web", 8];
/** The type makes a new action appear here. */
const FIELDS: Record<Action["action"], object> = {
  "vm.start": { vm },
  "vm.stop": { vm },
  "vm.restart": { vm },
  "vm.move": { vm, node },
  "vm.forget": { vm },
  "vm.policy": { vm, prio: 1 },
  "vm.define": { vm },
  "vm.adopt": { vm, node },
  "vm.replicate": { vm, node },
  "master.move": { node },
  "node.drain": { node, for: "1h" },
  "node.undrain": { node },
  "node.confirm-off": { node },
  "node.prio": { node, prio: 1 },
  "node.reboot": { node },
  "node.reboot-cancel": {},
  disarm: { for: "1h" },
  arm: {},
  "config.restore": { digest: "0".repeat(12) },
  "group.add": { placement: "apart", vms: "a,b" },
  "group.change": { placement: "apart", vms: "a,b", from: "a,c" },
  "group.remove": { vms: "a,b" },
  rebalance: {},
};
const DAILY = ["vm.start", "vm.stop", "vm.restart", "vm.move"] as const;

let hosts: Awaited<ReturnType<typeof startConsoleHosts>>;
let host: ConsoleHost;

beforeEach(async () => {
  hosts = await startConsoleHosts();
  host = await hosts.start(4);
});
afterEach(async () => {
  vi.useRealTimers();
  await hosts.remove();
});

const bearer = (secret: string) => ({ authorization: `Bearer ${secret}` });
const recordsOf = (code: string) => host.recorded.filter((each) => each.code === code);
const isAccepted = async (on: ConsoleHost, headers: Record<string, string>) =>
  (await on.send("GET", "/config/version", headers)).status === 400;
/** Without the bus, a command fails at once. */
const cutBus = () => rmSync(join(host.directory, "bus.json"));

describe("a role", () => {
  it.each([
    ["stranger", null, []],
    ["viewer", ["GET /vm/screen", "POST /actions", "POST /actions/preview"], []],
    ["vm-operator", [], DAILY],
    ["operator", [], Object.keys(FIELDS)],
  ])(
    "%s is allowed its routes and actions, and no others",
    { timeout: 120_000 },
    async (role, closed, actions) => {
      cutBus();
      const headers = role === "stranger" ? {} : bearer(role);
      const { paths } = (await apiDocument()) as { paths: Record<string, object> };
      const routes = Object.entries(paths).flatMap(([path, methods]) =>
        Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
      );
      expect(routes.filter((route) => !route.startsWith("GET ")).sort()).toEqual([
        "DELETE /session",
        "POST /actions",
        "POST /actions/preview",
        "POST /session",
      ]);
      const refused = [];
      for (const route of routes) {
        const [method = "", path = ""] = route.split(" ");
        const response = await host.send(method, path, headers);
        await response.body?.cancel();
        if (response.status === 403) refused.push(route);
      }
      expect(refused.sort()).toEqual(closed ?? routes.filter((route) => !route.endsWith("/session")).sort());

      for (const [action, fields] of Object.entries(FIELDS)) {
        const { status } = await host.send("POST", "/actions", headers, { action, ...fields });
        expect([action, status]).toEqual([action, actions.some((each) => each === action) ? 409 : 403]);
      }
      expect(recordsOf("CONSOLE_ORDER")).toHaveLength(actions.length);
      // Only an operator's preview runs a command, which fails here.
      const preview = await (await host.send("GET", "/actions?action=rebalance", headers)).text();
      expect(preview.includes("bus.json")).toBe(role === "operator");
    },
  );

  it("vm-operator can give its actions nothing but one VM, a target and force", async () => {
    const fieldsOf = (name: string) =>
      ActionSchema.options.flatMap(({ shape: { action, ...rest } }) =>
        action.value === name ? Object.keys(rest) : [],
      );
    expect(DAILY.map(fieldsOf)).toEqual([["vm"], ["vm", "force"], ["vm", "force"], ["vm", "node", "force"]]);
    cutBus();
    await host.send("POST", "/actions", bearer("vm-operator"), { action: "vm.stop", vm: "--all" });
    expect(host.recorded.at(-1)?.facts).toMatchObject({ command: "quorate vm stop -- --all" });
  });
});

describe("a login", () => {
  it.each<[string, (headers: Record<string, string>) => unknown]>([
    ["a logout", (headers) => host.send("DELETE", "/session", headers)],
    ["a revocation", () => host.setTokens([])],
    ["its token's expiry", () => vi.setSystemTime(Date.now() + 2 * HOUR_MS)],
    ["its 12 hours", () => vi.setSystemTime(Date.now() + 13 * HOUR_MS)],
  ])("and its stream end with %s", async (what, end) => {
    // With a host down, a step of the clock would end the login for another reason.
    await Promise.all([hosts.start(2), hosts.start(8)]);
    const headers = await host.login(what === "its token's expiry" ? "vm-operator" : "viewer");
    const stream = await host.send("GET", "/stream", headers);
    expect(stream.status).toBe(200);
    const ended = stream.text().catch(() => "");
    await end(headers);
    expect(await isAccepted(host, headers)).toBe(false);
    await ended;
  });

  it("is refused with an expired token, whose name is recorded", async () => {
    vi.setSystemTime(Date.now() + 2 * HOUR_MS);
    expect((await host.send("GET", "/status", bearer("vm-operator"))).status).toBe(401);
    expect(await host.login("vm-operator")).toEqual({ cookie: "" });
    expect(host.recorded).toMatchObject([{ code: "LOGIN_FAILED", facts: { by: "vm-operator" } }]);
  });

  it("ends on every host with a logout, also after a failover and a restart, while others go on", async () => {
    let next = await hosts.start(2);
    const byLink = await host.login(createLogin(host.directory, "anna").secret);
    const [byToken, other] = [await host.login("viewer"), await host.login("viewer")];
    const accepted = (on: ConsoleHost) =>
      Promise.all([byLink, byToken, other].map((each) => isAccepted(on, each)));
    expect(await accepted(next)).toEqual([true, true, true]);
    for (const headers of [byLink, byToken]) await host.send("DELETE", "/session", headers);
    expect(await accepted(next)).toEqual([false, false, true]);
    expect(recordsOf("CONSOLE_LOGOUT")[0]?.message).toEqual(mentioning("anna", "node 8"));
    await Promise.all([hosts.stop(4), hosts.stop(2)]);
    next = await hosts.start(2);
    expect(await accepted(next)).toEqual([false, false, true]);
    expect(await accepted(await hosts.start(8))).toEqual([false, false, true]);
  });

  it("from before a host's start counts there only once every host has answered", async () => {
    vi.setSystemTime(Date.now() - HOUR_MS);
    const [ended, other] = [await host.login("operator"), await host.login("viewer")];
    vi.useRealTimers();
    await host.send("DELETE", "/session", ended);
    await hosts.stop(4);
    await hosts.start(2);
    const accepted = (on: ConsoleHost) => Promise.all([ended, other].map((each) => isAccepted(on, each)));
    const returned = await hosts.start(8);
    expect(await accepted(returned)).toEqual([false, false]);
    expect(await isAccepted(returned, await returned.login("viewer"))).toBe(true);
    await hosts.stop(8);
    await hosts.start(4);
    expect(await accepted(await hosts.start(8))).toEqual([false, true]);
  });
});

describe("the audit trail", () => {
  it("tells a refused request, a failed command and a failed login apart, and has no secret", async () => {
    cutBus();
    const headers = bearer("vm-operator");
    await host.send("POST", "/actions", headers, { action: "vm.forget", vm: "a\nb" });
    await host.send("POST", "/actions", headers, { action: "vm.stop", vm, all: "SECRET" });
    await host.send("POST", "/actions", headers, { action: "vm.stop", vm: "http://u:SECRET@h" });
    await host.send("POST", "/actions", headers, { action: "vm.stop", vm: "\0" });
    await host.send("GET", "/SECRET?token=SECRET");
    await host.login("SECRET");
    const caller = { by: "vm-operator", from: "127.0.0.1" };
    expect(host.recorded).toMatchObject([
      { code: "REQUEST_REFUSED", facts: { ...caller, command: String.raw`quorate vm forget 'a\nb'` } },
      { code: "REQUEST_REFUSED", facts: { ...caller, error: "USAGE" } },
      { code: "CONSOLE_ORDER", facts: caller },
      { code: "COMMAND_FAILED", facts: { ...caller, error: expect.any(String) } },
      { code: "CONSOLE_ORDER" },
      { code: "COMMAND_FAILED", facts: { error: "TOOL_FAILED" } },
      { code: "REQUEST_REFUSED", facts: { by: null } },
      { code: "LOGIN_FAILED", facts: { by: null, from: "127.0.0.1" } },
    ]);
    expect(JSON.stringify(host.recorded)).not.toContain("SECRET");
  });
});
