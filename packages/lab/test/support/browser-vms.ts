/** What the tests do with VMs in the console. */
import type { Page } from "playwright-core";
import { accessibilityProblems } from "./browser.ts";

/** Follows a VM's link from the table, and returns the text of each part of its page once that is complete. */
export async function readVmPage(page: Page, vm: string) {
  await page.getByRole("navigation").getByRole("link", { name: "VMs" }).click();
  const link = page.getByRole("table").getByRole("link", { name: vm, exact: true });
  await link.waitFor();
  const flaws = await accessibilityProblems(page);
  await link.click();
  const part = (name: string) => page.getByRole("region", { name, exact: true });
  await part("Disks").waitFor();
  await part("Failover").getByText("Asking the master").waitFor({ state: "detached" });
  await part("History").locator("summary").first().click();
  flaws.push(...(await accessibilityProblems(page)));
  return {
    flaws,
    state: await part("VM").innerText(),
    failover: await part("Failover").innerText(),
    disks: await part("Disks").innerText(),
    nics: await part("NICs").innerText(),
    rules: await part("Rules").innerText(),
    history: await part("History").innerText(),
  };
}

/** Runs a bulk action on all VMs, and returns the results. `answer` is the host to choose or the text to type. */
export async function runOnAllVms(
  page: Page,
  verb: "Start" | "Shut down" | "Move",
  answer = "",
): Promise<string> {
  await page.getByRole("navigation").getByRole("link", { name: "VMs" }).click();
  await page.getByRole("checkbox", { name: /^Select \d+ VMs/ }).check();
  await page.getByRole("button", { name: verb }).click();
  const dialog = page.getByRole("dialog");
  if (verb === "Move") await dialog.getByRole("combobox").selectOption(answer);
  if (verb === "Shut down") await dialog.getByLabel("to confirm").fill(answer);
  await dialog.getByRole("button", { name: verb }).click();
  const results = page.getByRole("region", { name: "Results" });
  const dismiss = results.getByRole("button", { name: "Dismiss" });
  await dismiss.waitFor();
  const text = await results.innerText();
  await dismiss.click();
  return text;
}
