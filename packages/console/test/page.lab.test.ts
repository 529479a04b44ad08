/** The built page in Debian's Chromium, with a synthetic cluster of 250 VMs. The lab's tests use real hosts. */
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

async function open(fragment: string): Promise<Page> {
  const { status, machines } = new MadeUpCluster({ hosts: 5, vms: 250 });
  const lines = machines.machines.map((line, index) =>
    index === 0 ? { ...line, vm: ODD_NAME } : { ...line, move: MOVES[line.vm] },
  );
  const session = { session: { by: "anna", role: "operator" }, isNeeded: false };
  const feed = new Feed({ session }, () => [
    ["machines", { ...machines, machines: lines }],
    ["status", status],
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
