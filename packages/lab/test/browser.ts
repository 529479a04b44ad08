/** A real browser inside a lab host's network: its loopback address is where the console answers. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import axe from "axe-core";
import { type Browser, chromium, type Locator, type Page } from "playwright-core";
import { inNamespaces } from "../src/command.ts";
import type { Lab } from "../src/index.ts";
import { LIMIT_MS, type ProductLab } from "./product-lab.ts";

/** What it would do by itself: ask its maker for news. */
const QUIET = [
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-quic",
  "--disable-sync",
];

/** What somebody may write anywhere: it is text, whatever it looks like. */
const ODD = "# <img src=x onerror=alert(1)>";

/** Gives `look` a browser in that host and ends it afterwards. */
async function withBrowser<Result>(
  lab: Lab,
  host: number,
  look: (browser: Browser) => Promise<Result>,
): Promise<Result> {
  const pid = lab.status().hosts.find(({ id }) => id === host)?.pid;
  if (pid == null) throw new Error(`host ${host} has no power`);
  const directory = mkdtempSync(join(tmpdir(), "quorate-browser-"));
  try {
    // Playwright starts a file, not a command line.
    const executablePath = join(directory, "chromium");
    const command = inNamespaces(pid, "network", ["chromium"]).join(" ");
    writeFileSync(executablePath, `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 });
    const browser = await chromium.launch({ executablePath, args: QUIET, timeout: LIMIT_MS });
    try {
      return await look(browser);
    } finally {
      await browser.close();
    }
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** What keeps people from using the page as it is now: faults that axe-core finds, and what is wider than the screen. */
async function flawsOf(page: Page): Promise<string[]> {
  await page.evaluate(axe.source);
  return page.evaluate(async () => {
    const page = globalThis as unknown as {
      axe: { run(): Promise<{ violations: { id: string; nodes: { html: string }[] }[] }> };
      document: { documentElement: { scrollWidth: number } };
      innerWidth: number;
    };
    const { violations } = await page.axe.run();
    const { innerWidth } = page;
    const { scrollWidth } = page.document.documentElement;
    return [
      ...violations.map(({ id, nodes }) => `${id}: ${nodes.map(({ html }) => html).join(" ")}`),
      ...(scrollWidth > innerWidth ? [`${scrollWidth} px wide on a screen of ${innerWidth}`] : []),
    ];
  });
}

/** Chooses what to do with a node, has it done, and answers what the page said. Throws where the command failed. */
async function doIt(page: Page, node: number, choice: string, typed?: string): Promise<string> {
  await page.getByRole("link", { name: `Actions for node ${node}` }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("radio", { name: choice }).click();
  if (typed !== undefined) await dialog.getByLabel(/to confirm/).fill(typed);
  await dialog.getByRole("button", { name: choice }).click();
  const said = await outcomeOf(page);
  await dialog.getByRole("button", { name: "Close" }).click();
  return said;
}

/** Takes up again, as a new one, the version of the configuration before the one in force, and shows what that changed. */
async function goBack(page: Page): Promise<void> {
  const versions = page.getByRole("region", { name: "Configuration" }).getByRole("listitem");
  const inForce = Number(/version (\d+)/.exec(await versions.first().innerText())?.[1]);
  await versions.nth(1).getByRole("link").click();
  await page.getByRole("link", { name: `Restore version ${inForce - 1}` }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("button", { name: "Restore this version" }).click();
  await outcomeOf(page);
  await dialog.getByRole("button", { name: "Close" }).click();
  await versions.getByRole("link", { name: new RegExp(`^version ${inForce + 1}(?!\\d)`) }).click();
}

async function outcomeOf(page: Page): Promise<string> {
  const dialog = page.getByRole("dialog");
  await dialog
    .getByRole("status")
    .filter({ hasText: /It succeeded|It failed/ })
    .waitFor();
  const said = await dialog.innerText();
  if (!said.includes("It succeeded.")) throw new Error(said);
  return said;
}

/** The same without a mouse. Throws where the focus does not come back to what one began with. */
async function doItByKeys(page: Page, node: number, choice: string): Promise<void> {
  const link = page.getByRole("link", { name: `Actions for node ${node}` });
  const dialog = page.getByRole("dialog");
  await press(page, "Tab", link);
  await page.keyboard.press("Enter");
  await press(page, "Tab", dialog.getByRole("radio", { checked: true }));
  await press(page, "ArrowDown", dialog.getByRole("radio", { name: choice }));
  await press(page, "Tab", dialog.getByRole("button", { name: choice }));
  await page.keyboard.press("Enter");
  await outcomeOf(page);
  await page.keyboard.press("Escape");
  await dialog.waitFor({ state: "detached" });
  if (!(await hasFocus(link))) throw new Error("the focus is not where it was before the dialog");
}

const KEYS_LIMIT = 300;

/** That key until it has the focus: throws where it never does. */
async function press(page: Page, key: string, wanted: Locator): Promise<void> {
  await wanted.waitFor();
  for (let count = 0; count < KEYS_LIMIT; count += 1) {
    if (await hasFocus(wanted)) return;
    await page.keyboard.press(key);
  }
  throw new Error(`${key} does not lead to ${wanted}`);
}

function hasFocus(wanted: Locator): Promise<boolean> {
  return wanted.evaluate((element) => element.matches(":focus"));
}

/**
 * Leaves a slave's page open while the master's host loses its power, and then while one host hears another no more: throws
 * where the page does not tell so by itself. Answers the steps of the failover, as it draws them.
 */
export async function watchFailures(product: ProductLab): Promise<string> {
  const { master, slaves } = await product.whole();
  const [host = 0, other = 0] = slaves;
  return withBrowser(product.lab, host, async (browser) => {
    const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
    page.setDefaultTimeout(LIMIT_MS);
    await page.goto("http://127.0.0.1:7405/");
    await page.getByText("3 of 3 votes, 2 needed").waitFor();
    await product.lab.kill(master);
    await page.getByText("2 of 3 votes, 2 needed").waitFor();
    const failover = page.getByRole("article").filter({ hasText: `Node ${master} fell silent, node` });
    await failover.getByText("address answers").waitFor();
    const steps = await failover.innerText();
    await product.lab.start(master);
    await page.getByText("3 of 3 votes, 2 needed").waitFor();
    await page.getByRole("link", { name: "Links" }).click();
    const heard = (word: string) =>
      page.getByRole("row", { name: new RegExp(`^node ${other} .*${word}`) }).waitFor();
    await heard("heard");
    await product.lab.oneway(other, host);
    await heard("cut");
    // Nobody can know of the way back: who would say it is not heard.
    await page.getByRole("row", { name: new RegExp(`^node ${host} .*unknown`) }).waitFor();
    await product.lab.heal();
    await page.getByRole("row", { name: /cut/ }).first().waitFor({ state: "detached" });
    return steps;
  });
}

/** Says on a host's page that another one is off, and answers what the page said. */
export async function vouchByClicking(product: ProductLab, host: number, silent: number): Promise<string> {
  const login = await loginAt(product, host);
  return withBrowser(product.lab, host, async (browser) => {
    const page = await browser.newPage();
    page.setDefaultTimeout(LIMIT_MS);
    await page.goto(login);
    return doIt(page, silent, "Confirm that it is off", String(silent));
  });
}

/** The address that logs one in, as `quorate console` prints it there. */
async function loginAt(product: ProductLab, host: number): Promise<string> {
  const shown = await product.quorate(host, "console", "--json");
  return (JSON.parse(shown.stdout) as { login: string }).login;
}

/** Leaves a host's page open while a voter that it shows as there is lost: throws where it goes on showing it. */
export async function watchVote(lab: Lab, host: number, voter: string, lose: () => Promise<void>) {
  await withBrowser(lab, host, async (browser) => {
    const page = await browser.newPage();
    page.setDefaultTimeout(LIMIT_MS);
    await page.goto("http://127.0.0.1:7405/");
    const there = page.locator(".pips .there", { hasText: voter });
    await there.waitFor();
    await lose();
    await there.waitFor({ state: "detached" });
    await page.locator(".pips i", { hasText: voter }).waitFor();
  });
}

/**
 * Opens a slave's console as on a telephone, gives the mastership to another node there, and empties that one again: throws
 * where the page does not tell so by itself. Answers what the page said last, and the flaws of all pages.
 */
export async function leadByClicking(product: ProductLab): Promise<{ said: string; flaws: string[] }> {
  const { master, slaves } = await product.whole();
  const [host = 0, next = 0] = slaves;
  const leads = (node: number) => ({ level: 1, name: new RegExp(`node ${node} .*is master`) });
  const login = await loginAt(product, host);
  return withBrowser(product.lab, host, async (browser) => {
    const page = await browser.newPage({ viewport: { width: 360, height: 800 } });
    page.setDefaultTimeout(LIMIT_MS);
    await page.goto(login);
    await page.getByRole("heading", leads(master)).waitFor();
    await page.getByText("3 of 3 votes, 2 needed").waitFor();
    const flaws = await flawsOf(page);
    if (page.url().includes("login")) flaws.push(`the address still has the login: ${page.url()}`);
    await doItByKeys(page, next, "Make it master");
    await page.getByRole("heading", leads(next)).waitFor();
    const said = await doIt(page, next, "Empty it for maintenance");
    await page.getByText("In maintenance until").waitFor();
    await page.getByRole("link", { name: `Actions for node ${next}` }).click();
    flaws.push(...(await flawsOf(page)));
    await page.getByRole("dialog").getByRole("button", { name: "Close" }).click();
    await doItByKeys(page, next, "End its maintenance");
    const pages = page.getByRole("navigation");
    await pages.getByRole("link", { name: "Links" }).click();
    await page.getByRole("row", { name: new RegExp(`^node ${next} .*heard`) }).waitFor();
    flaws.push(...(await flawsOf(page)));
    const odd = `quorate config show > /tmp/odd.conf && echo '${ODD}' >> /tmp/odd.conf`;
    await product.shell(host, `${odd} && quorate config apply /tmp/odd.conf`);
    await pages.getByRole("link", { name: "Configuration" }).click();
    await page.locator("ins", { hasText: ODD }).waitFor();
    flaws.push(...(await flawsOf(page)));
    await goBack(page);
    await page.locator("del", { hasText: ODD }).waitFor();
    return { said, flaws };
  });
}
