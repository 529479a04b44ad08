/** The built page in Debian's Chromium, with a synthetic cluster of 250 VMs. The lab's tests use real hosts. */
import type { Status } from "@quorate/queries";
import { type Browser, chromium, type Locator, type Page } from "playwright-core";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { MadeUpCluster } from "../bench/cluster.ts";
import { Feed } from "../bench/feed.ts";

/** The product refuses such a name. The page must not rely on that. */
const ODD_NAME = "node 2 <img src=x> &host=1#%";
const REFUSED = "vm-21";
const MOVES: Readonly<Record<string, string>> = { "vm-31": "restart", "vm-36": "live-or-restart" };

let browser: Browser;
beforeAll(async () => {
  const args = ["--disable-background-networking", "--disable-component-update", "--disable-sync"];
  browser = await chromium.launch({ executablePath: "/usr/bin/chromium", args });
});
afterAll(() => browser.close());

const { status, machines } = new MadeUpCluster({ hosts: 5, vms: 250 });
let feed: Feed;

/** Host 2 serves the page, and host 1 is master, unless `changes` say otherwise. */
async function open(fragment: string, changes: Partial<Status> = {}, role = "operator"): Promise<Page> {
  const lines = machines.machines.map((line, index) =>
    index === 0 ? { ...line, vm: ODD_NAME } : { ...line, move: MOVES[line.vm] },
  );
  const session = { session: { by: "anna", role }, isNeeded: false };
  const actions = { effects: [], obstacles: [], command: "quorate", typed: null };
  feed = new Feed({ session, actions }, () => [
    ["machines", { ...machines, machines: lines }],
    ["status", { ...status, ...changes }],
  ]);
  const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
  onTestFinished(async () => {
    await page.close();
    feed.close();
  });
  await page.goto(`${await feed.listen()}#${fragment}`);
  return page;
}

const hasFocus = (wanted: Locator) => wanted.evaluate((element) => element.matches(":focus"));

async function tabTo(page: Page, wanted: Locator, key = "Tab"): Promise<void> {
  for (let count = 0; count < 20 && !(await hasFocus(wanted)); count += 1) await page.keyboard.press(key);
  expect(await hasFocus(wanted)).toBe(true);
}

it("opens a VM's own page, keeps its name as text, and returns to the same table", async () => {
  const page = await open("page=vms&sort=-name&from=200");
  await page.getByText("201 to 250 of 250").waitFor();
  await page.getByRole("link", { name: ODD_NAME }).click();
  const title = page.getByRole("heading", { level: 1, name: ODD_NAME });
  await expect.poll(() => hasFocus(title)).toBe(true);
  await page.reload();
  await page.getByRole("region", { name: "VM", exact: true }).getByRole("link", { name: "host-1" }).waitFor();
  expect([await title.innerText(), await page.locator("main img").count()]).toEqual([ODD_NAME, 0]);
  await page.goBack();
  await page.getByText("201 to 250 of 250").waitFor();
});

it("offers a vm-operator only what it may do, also at the address of another action", async () => {
  const page = await open("page=vm&vm=vm-1", {}, "vm-operator");
  const links = () => page.getByRole("group", { name: "Actions" }).getByRole("link").allInnerTexts();
  await expect
    .poll(links)
    .toEqual(["Show its screen", "Move it", "Restart it", "Shut it down", "Force it off", "Force a restart"]);
  await page.getByRole("link", { name: "Restart it" }).click();
  await page.getByRole("button", { name: "Restart it", disabled: false }).waitFor();
  await page.goto(page.url().replace(/#.*/, "#do=reboot"));
  await page.getByText("anna may only start, stop").waitFor();
  expect(await page.locator('a[href*="do=define"], button[type=submit]').count()).toBe(0);
});

it("sends only the edited fields of a policy", async () => {
  const page = await open("page=vm&vm=vm-1");
  await page.getByRole("link", { name: "Change its policy" }).click();
  const preview = page.waitForRequest(/actions\?.*prio=77/);
  await page.getByRole("dialog").getByLabel("Priority").fill("77");
  expect((await preview).url()).not.toContain("move=");
});

it("shows the plan of a pasted definition, and never that of an earlier text", async () => {
  const page = await open("do=define");
  const second = Promise.withResolvers<void>();
  await page.route("**/api/v1/actions/preview", async (route) => {
    const { xml } = route.request().postDataJSON() as { xml: string };
    if (xml === "<b/>") await second.promise;
    await route.fulfill({
      json: { effects: [`Plan of ${xml}`], obstacles: [], command: "quorate", typed: null },
    });
  });
  const text = page.getByLabel("As virsh dumpxml prints it");
  await text.fill("<a/>");
  await page.getByText("Plan of <a/>").waitFor();
  await Promise.all([page.waitForRequest("**/actions/preview"), text.fill("<b/>")]);
  expect(await page.getByText("Plan of <a/>").count()).toBe(0);
  second.resolve();
  await page.getByText("Plan of <b/>").waitFor();
});

it("shuts down the selected VMs by keyboard, three at a time, and none that the filter hides", async () => {
  const page = await open("page=vms");
  const stopped: string[] = [];
  const held: (() => void)[] = [];
  let isHeld = true;
  await page.route("**/api/v1/actions", async (route) => {
    const { action, vm } = route.request().postDataJSON() as { action: string; vm: string };
    stopped.push(`${action} ${vm}`);
    if (isHeld) await new Promise<void>((resolve) => held.push(resolve));
    const lines = [{ text: `<b>${vm}</b>` }, { exitCode: vm === REFUSED ? 1 : 0 }];
    await route.fulfill({ body: lines.map((line) => `${JSON.stringify(line)}\n`).join("") });
  });
  await page.getByRole("checkbox", { name: "Select vm-1", exact: true }).check();
  await page.keyboard.press("/");
  await page.keyboard.type("vm-21");
  await tabTo(page, page.getByRole("checkbox", { name: "Select 11 VMs" }));
  await page.keyboard.press("Space");
  await page.getByText("11 selected").waitFor();
  await tabTo(page, page.getByRole("button", { name: "Shut down" }), "Shift+Tab");
  await page.keyboard.press("Enter");
  await tabTo(page, page.getByLabel("to confirm"));
  await page.keyboard.type("1\n");
  await page.getByRole("button", { name: "Shut down 11 VMs", disabled: true }).waitFor();
  expect(stopped).toEqual([]);
  await page.keyboard.type("1");
  await page.getByRole("button", { name: "Shut down 11 VMs", disabled: false }).waitFor();
  await page.keyboard.press("Enter");
  const results = page.getByRole("region", { name: "Results" });
  await results.getByText("3 sent, 8 queued").waitFor();
  isHeld = false;
  for (const release of held) release();
  await results.getByText("1 failed, 10 succeeded").waitFor();
  const wanted = [REFUSED, ...Array.from({ length: 10 }, (_, digit) => `${REFUSED}${digit}`)];
  expect(stopped.toSorted()).toEqual(wanted.map((vm) => `vm.stop ${vm}`));
  expect(await results.getByRole("listitem").first().textContent()).toBe(`${REFUSED}failed<b>${REFUSED}</b>`);
  expect(await hasFocus(page.getByRole("button", { name: "Shut down" }))).toBe(true);
});

it("names the VMs that a move restarts, and then needs a typed confirmation", async () => {
  const page = await open("page=vms");
  const dialog = page.getByRole("dialog");
  const moveWith = async (...vms: string[]) => {
    for (const vm of vms) await page.getByRole("checkbox", { name: `Select ${vm}`, exact: true }).check();
    await page.getByRole("button", { name: "Move", exact: true }).click();
    await dialog.getByRole("combobox").selectOption("3");
  };
  await moveWith("vm-1");
  await dialog.getByRole("button", { name: "Move 1 VM", disabled: false }).waitFor();
  await page.keyboard.press("Escape");
  await moveWith("vm-31", "vm-36");
  await dialog.getByRole("button", { name: "Move 3 VMs to", disabled: true }).waitFor();
  expect(await dialog.locator(".names").allInnerTexts()).toEqual([
    "1 VM: vm-1",
    "Shut down and restarted there: vm-31",
    "Restarted there if live migration fails: vm-36",
  ]);
  await dialog.getByLabel("to confirm").fill("3");
  await dialog.getByRole("button", { name: "Move 3 VMs to", disabled: false }).waitFor();
});

it("shows the routes of a cluster address, with their states only where they are known", async () => {
  const common = { address: "10.0.9.9", via: "10.0.0.254" };
  const clusterIp: Status["clusterIp"] = {
    ...status.clusterIp,
    state: "present",
    gate: "open",
    routes: [
      { ...common, kind: "gateway", to: "default", state: "present" },
      { ...common, kind: "route", to: "10.7.0.0/16", state: "absent" },
      { ...common, kind: "route", to: "10.8.0.0/16", state: "unknown" },
    ],
  };
  const page = await open("", { clusterIp, leader: 2 });
  const card = page.getByRole("region", { name: "Cluster address" });
  const tones = () =>
    card.locator(".mark").evaluateAll((marks) => marks.map(({ classList }) => classList[1]));
  await expect.poll(tones).toEqual(["good", "good", "bad", "unknown"]);
  expect(await card.getByRole("listitem").nth(1).innerText()).toMatch(
    /10\.7\.0\.0\/16 via 10\.0\.0\.254.*missing/,
  );
  await feed.send("status", { ...status, clusterIp });
  await expect.poll(tones).toEqual(["unknown"]);
  expect(await card.getByRole("listitem").count()).toBe(3);
  await feed.send("status", { ...status, clusterIp: { ...clusterIp, gate: "shut", routes: [] }, leader: 2 });
  await expect.poll(tones).toEqual(["bad"]);
});

it("shows notes and upgrade warnings apart, as text and with their remedies, and stays healthy", async () => {
  const notes = [{ code: "soft_rule_unmet", message: ODD_NAME, facts: { remedy: "quorate rebalance" } }];
  const warnings = [
    { code: "group_broken", message: "vm-1 is misplaced.", facts: { vm: "vm-1", remedy: "Move it." } },
  ];
  const page = await open("", { notes, warnings });
  const listed = (name: string) => page.locator(".headline.good").getByRole("list", { name }).innerText();
  expect(await listed("Not a fault")).toBe(`${ODD_NAME}\n\nWhat to do: quorate rebalance`);
  expect(await listed("until the upgrade is over")).toContain("Move it.");
  await page.evaluate(() => location.assign("#page=vm&vm=vm-1"));
  await page.locator(".notice.warn", { hasText: /misplaced.*Move it/ }).waitFor();
});

it("gives the verdict of status on another host's problem, and on a VM that is starting", async () => {
  const problems = [{ code: "storage_low", message: "The disk is full.", facts: { remedy: "Free some." } }];
  const page = await open("", { others: [{ node: 3, answers: true, problems, gaps: [] }] });
  const warning = page.locator(".headline.warn");
  expect(await warning.getByRole("list", { name: "On host-3:" }).innerText()).toMatch(/is full[^]*Free some/);
  expect(await warning.getByRole("heading").innerText()).toContain("The cluster is degraded");
  const sendWaiting = (isStarting: boolean) =>
    feed.send("status", {
      ...status,
      machines: { ...status.machines, waiting: [{ vm: "vm-1", why: "It waits." }] },
      degraded: [{ code: "machine_waits", message: "vm-1 waits.", facts: { isStarting } }],
    });
  await sendWaiting(true);
  await warning.getByText("1 VM is starting").waitFor();
  await sendWaiting(false);
  await page.locator(".headline.bad").getByText("1 VM is not known to be running").waitFor();
});

it.each([
  ["vm:vm-1", "Shut it down", "unknown"],
  ["node:3", "Make it master", "good"],
  ["node:4", "Make it master", "unknown"],
])(
  "when the address moves to host 3 during an action (%s, %s), its result is %s",
  async (subject, choice, tone) => {
    const page = await open(new URLSearchParams({ do: subject, choice }).toString());
    await page.route("**/api/v1/actions", () =>
      feed.send("status", { ...status, node: { ...status.node, id: 3 } }),
    );
    await page.getByRole("button", { name: choice }).click();
    expect(await page.locator(".outcome .mark:not(.busy)").getAttribute("class")).toBe(`mark ${tone}`);
  },
);

it("leaves the table's other rows alone when one VM changes", async () => {
  const page = await open("page=vms");
  const rows = page.locator("tbody");
  const touched = await rows.evaluateHandle((body) => {
    const names = new Set<string | undefined>();
    new MutationObserver((changes) => {
      for (const { target } of changes) names.add(target.parentElement?.closest("tr")?.cells[1]?.textContent);
    }).observe(body, { subtree: true, characterData: true });
    return names;
  });
  const changed = machines.machines.slice(1, 2).map((line) => ({ ...line, memoryMib: 777 }));
  await feed.send("machines-changed", { ...machines, machines: changed, gone: [] });
  await rows.getByText("777 MiB").waitFor();
  expect(await touched.evaluate((names) => [...names])).toEqual(["vm-1"]);
});

it("gives no verdict on a VM's host from a host that is cut off", async () => {
  const nodes = status.nodes.map((node) => ({ ...node, isMember: node.isLocal }));
  const page = await open("page=vm&vm=vm-2", { quorate: "no", leader: null, nodes });
  expect(await page.getByRole("region", { name: "Failover" }).innerText()).toContain("No master is known");
});

it("starts a rolling reboot, shows its progress, and cancels it", async () => {
  const changes: Partial<Status> = {};
  const page = await open("", changes);
  const sent: unknown[] = [];
  await page.route("**/api/v1/actions", (route) => {
    sent.push(route.request().postDataJSON());
    return route.fulfill({ body: '{"exitCode":0}\n' });
  });
  const confirm = async (name: string, state: "running" | "cancelled") => {
    await page.getByRole("button", { name }).click();
    await page.getByText("It succeeded.").waitFor();
    await page.keyboard.press("Escape");
    const hosts = [
      { node: 3, text: "rebooting" },
      { node: 1, text: "waiting" },
    ];
    changes.maintenance = { kind: "reboot", id: "1", state, text: ODD_NAME, hosts };
    await feed.send("status", { ...status, ...changes });
  };
  await page.getByRole("link", { name: "Reboot all hosts" }).click();
  await page.getByLabel("Update first").selectOption("yes");
  await confirm("Reboot all hosts", "running");
  const card = page.getByRole("region", { name: "Rolling reboot" });
  expect(await card.textContent()).toContain(`${ODD_NAME}host-3rebootinghost-1waiting`);
  await card.getByRole("link", { name: "Cancel it" }).click();
  await confirm("Cancel the rolling reboot", "cancelled");
  await card.getByRole("link").waitFor({ state: "detached" });
  expect(sent).toEqual([
    { action: "node.reboot", node: "all", update: "yes", if_needed: "no" },
    { action: "node.reboot-cancel" },
  ]);
});
