import { once } from "node:events";
import { request } from "node:http";
import { mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { WebSocket } from "ws";
import { startScreenSite } from "./screen-site.ts";

const JSON_BODY = { "content-type": "application/json" };

let site: Awaited<ReturnType<typeof startScreenSite>>;
let cookie: string;

beforeEach(async () => {
  site = await startScreenSite();
  cookie = await login("operator");
});
afterEach(async () => {
  vi.useRealTimers();
  await site.remove();
});

async function login(secret: string): Promise<string> {
  const { headers } = await fetch(`${site.origin}/api/v1/session`, {
    method: "POST",
    headers: JSON_BODY,
    body: JSON.stringify({ secret }),
  });
  return headers.get("set-cookie")?.split(";")[0] ?? "";
}

const logout = (of: string) =>
  fetch(`${site.origin}/api/v1/session`, { method: "DELETE", headers: { cookie: of } });

/** `ended` has the reason that the server gave, or the error of the handshake. */
function connect(vm: string, headers: Record<string, string> = { cookie, origin: site.origin }) {
  const socket = new WebSocket(`${site.origin}/api/v1/vm/screen?name=${vm}`, { headers });
  let text = "";
  let reason: unknown = null;
  socket.on("error", ({ message }) => (reason = message));
  socket.on("message", (data: Buffer, isBinary) => {
    if (isBinary) text += data.toString();
    else reason = JSON.parse(data.toString()).error;
  });
  const ended = new Promise((resolve) => socket.on("close", () => resolve(reason)));
  return { socket, ended, receives: (all: string) => until("all has arrived", () => text === all) };
}

async function openWeb() {
  const screen = connect("web");
  await screen.receives("RFB ");
  return screen;
}

describe("a VM's screen in the console", () => {
  it("passes bytes in order, names its user in the journal, and outlasts another login", async () => {
    const { socket, receives } = await openWeb();
    expect(site.recorded.at(-1)).toMatchObject({
      code: "CONSOLE_SCREEN",
      facts: { by: "operator", screen: "web" },
    });
    await logout(await login("operator"));
    const parts = Array.from({ length: 40 }, (_, index) => String(index % 10).repeat(index * 1500));
    for (const part of parts) socket.send(Buffer.from(part));
    await receives(`RFB ${parts.join("")}`);
    socket.close();
    await until("the display is closed", () => !site.display.isOpen);
  });

  it("is refused without a login, to a viewer, to another origin, and with a target of the client's", async () => {
    for (const headers of [{}, { cookie: await login("viewer") }, { cookie, origin: "http://other.example" }])
      expect(await connect("web", headers).ended).toEqual(mentioning("403"));
    expect(await connect("web&port=5900").ended).toEqual(mentioning("400"));
    const plain = await fetch(`${site.origin}/api/v1/vm/screen?name=web`, { headers: { cookie } });
    expect([await plain.text(), site.display.isOpen]).toEqual([mentioning("WebSocket"), false]);
  });

  it.each<[string, () => unknown]>([
    ["a logout", () => logout(cookie)],
    ["a revocation", () => site.setTokens("viewer")],
    ["the login's expiry", () => vi.setSystemTime(Date.now() + 13 * 3_600_000)],
  ])("ends with %s", async (_what, end) => {
    const { ended } = await openWeb();
    await end();
    expect(await ended).toMatchObject({ code: "LOGIN_REFUSED" });
    await until("the display is closed", () => !site.display.isOpen);
  });

  it("is shown to a vm-operator until the token expires", async () => {
    const screens = [{ cookie: await login("vm-operator") }, { authorization: "Bearer vm-operator" }].map(
      (headers) => connect("web", headers),
    );
    await until(
      "both are open",
      () => screens.every(({ socket }) => socket.readyState === socket.OPEN) && site.display.isOpen,
    );
    vi.setSystemTime(Date.now() + 2 * 3_600_000);
    for (const { ended } of screens) expect(await ended).toMatchObject({ code: "LOGIN_REFUSED" });
  });

  it("tells an unknown VM, a stopped one and a lost host apart", async () => {
    expect(await connect("none").ended).toMatchObject({ code: "MACHINE_UNKNOWN" });
    expect(await connect("old").ended).toMatchObject({ hint: mentioning("vm start old") });
    const { socket, ended } = await openWeb();
    await site.vmHost.close();
    socket.send(Buffer.from("key"));
    expect(await ended).toMatchObject({ code: "HOST_UNREACHABLE", message: mentioning("node 2") });
    expect(await connect("web").ended).toMatchObject({ code: "BUS_UNREACHABLE" });
  });

  it("ends at a message that is too large", async () => {
    const { socket } = await openWeb();
    socket.send(Buffer.alloc(100_000));
    expect((await once(socket, "close"))[0]).toBe(1009);
  });

  it("does not keep a listener from closing when the cluster address moves", async () => {
    await openWeb();
    await site.server.close();
    await until("the display is closed", () => !site.display.isOpen);
  });

  it("leaves requests that offer another protocol as they were", async () => {
    const headers = { ...JSON_BODY, connection: "upgrade", upgrade: "h2c" };
    const asked = request(`${site.origin}/api/v1/session`, { method: "POST", headers });
    const [response] = await once(asked.end('{"secret":"viewer"}'), "response");
    expect([response.statusCode, response.headers.connection]).toEqual([200, "keep-alive"]);
  });
});

describe("the list of unmanaged VMs", () => {
  it("asks a host once for all readers, and leaves out the XML", async () => {
    let asked = 0;
    const domain = {
      name: "new",
      state: "off",
      autostart: false,
      persistent: true,
      meaning: null,
      problem: null,
    };
    site.own.serve("failover-actuator", "machine-discover", () => {
      asked += 1;
      return { domains: [{ ...domain, xml: "passwd" }] };
    });
    await site.own.barrier();
    const list = async () => (await fetch(`${site.origin}/api/v1/vms/unmanaged`)).text();
    expect(JSON.parse(await list())).toMatchObject({ domains: [{ node: 4, name: "new" }] });
    expect([await list(), asked]).toEqual([expect.not.stringContaining("passwd"), 1]);
  });
});
