/** Installs Debian's Cockpit on a host, and drives its page "Virtual machines" with Chromium. */
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Browser, chromium, type FrameLocator, type Locator, type Page } from "playwright-core";
import { inNamespaces } from "../../src/command.ts";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import type { ObservedNetwork } from "../../src/watch/observed-network.ts";

/** The timeout only catches hangs. */
const LIMIT_MS = 60_000;

/** Debian's Cockpit does not let root log in. */
const USER = "alice";
const PASSWORD = "only-for-this-test";

export async function installCockpit(host: DebianHost): Promise<void> {
  await host.run(`apt-get install -y cockpit-ws cockpit-system cockpit-machines
    useradd --create-home --groups libvirt ${USER}
    echo ${USER}:${PASSWORD} | chpasswd`);
}

/** Starts Chromium in the client's network, so that it outlives any host. */
export async function launchBrowser(network: ObservedNetwork): Promise<Browser> {
  using directory = mkdtempDisposableSync(join(tmpdir(), "quorate-browser-"));
  // Playwright takes an executable file and not a command line, hence the wrapper script.
  const executablePath = join(directory.path, "chromium");
  const command = inNamespaces(network.clientPid(), "network", ["chromium"]).join(" ");
  writeFileSync(executablePath, `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 });
  // A proxy that this computer may use cannot be reached from that network.
  return await chromium.launch({ executablePath, args: ["--no-proxy-server"], timeout: LIMIT_MS });
}

/**
 * One VM in one host's Cockpit. Each action waits for its result, and throws with Cockpit's message if it shows an error.
 * Elements outside dialogs are not found by role, because Cockpit leaves the page `aria-hidden` after a dialog.
 */
export class CockpitVm {
  readonly page: Page;
  readonly #name: string;
  readonly #frame: FrameLocator;
  readonly #dialog: Locator;

  private constructor(page: Page, name: string) {
    this.page = page;
    this.#name = name;
    this.#frame = page.frameLocator('iframe[name$="/machines"]');
    this.#dialog = this.#frame.getByRole("dialog");
  }

  /** Logs in, and stays on the list of VMs. The VM need not exist yet. */
  static async logIn(browser: Browser, host: DebianHost, name: string): Promise<CockpitVm> {
    // Cockpit signs its own certificate. The height fits a VM's whole page into a screenshot.
    const page = await browser.newPage({ ignoreHTTPSErrors: true, viewport: { width: 1400, height: 2000 } });
    page.setDefaultTimeout(LIMIT_MS);
    // Without KVM, Cockpit shows a warning instead of the list. Its button "Ignore" stores this setting.
    await page.addInitScript("localStorage.setItem('virtualization-disabled-ignored', 'true')");
    await page.goto(`https://${host.address}:9090/machines`);
    await page.getByLabel("User name").fill(USER);
    await page.getByLabel("Password", { exact: true }).fill(PASSWORD);
    await page.getByRole("button", { name: "Log in" }).click();
    const vm = new CockpitVm(page, name);
    await vm.#until(vm.#frame.getByText("Import VM"));
    return vm;
  }

  /** Creates the VM from a disk image without starting it, and opens its page. */
  async importImage(path: string, memoryMib: number): Promise<void> {
    await this.#frame.getByText("Import VM").click();
    await this.#dialog.getByRole("textbox", { name: "Name" }).fill(this.#name);
    await this.#choose("Existing disk image", path);
    // Cockpit hides a release some time after its end of life, which this one does not have.
    await this.#choose("Choose an operating system", "Debian testing");
    await this.#dialog.getByRole("combobox").selectOption("MiB");
    await this.#dialog.getByRole("textbox", { name: "Memory" }).fill(String(memoryMib));
    await this.#submit("Import and edit");
    await this.#until(this.#part("overview"));
  }

  /** Goes from the list to the VM's page. */
  async open(): Promise<void> {
    await this.#part("system-name").click();
    await this.#until(this.#part("overview"));
  }

  async connectToBridge(bridge: string): Promise<void> {
    await this.#part("network-1-edit-dialog").click();
    await this.#dialog.getByLabel("Interface type").selectOption("Bridge to LAN");
    await this.#dialog.getByLabel("Source").selectOption(bridge);
    await this.#submit("Save");
  }

  async run(): Promise<void> {
    await this.#part("system-run").click();
    await this.untilState("Running");
  }

  async shutDown(): Promise<void> {
    await this.#part("system-shutdown-button").click();
    await this.untilState("Shut off");
  }

  async untilState(state: "Running" | "Shut off"): Promise<void> {
    await this.#until(this.#part("system-state").filter({ hasText: state }));
  }

  /** Cockpit offers the maximum only while the VM is shut off. */
  async setMemory({ currentMib, maximumMib }: { currentMib: number; maximumMib?: number }): Promise<void> {
    await this.#part("memory-count").getByText("edit").click();
    if (maximumMib !== undefined) await this.#enter("Maximum allocation", maximumMib);
    await this.#enter("Current allocation", currentMib);
    await this.#submit("Save");
  }

  async memoryMib(): Promise<number> {
    return Number(/([\d.]+) MiB/.exec(await this.#part("memory-count").innerText())?.[1]);
  }

  async createSnapshot(name: string): Promise<void> {
    await this.#part("add-snapshot-button").click();
    await this.#dialog.getByLabel("Name").fill(name);
    await this.#submit("Create");
  }

  snapshots(): Promise<string[]> {
    return this.#part("snapshots").locator('[id$="-name"]').allInnerTexts();
  }

  async revertTo(snapshot: string): Promise<void> {
    const name = this.#frame.locator(`[id$="-name"]:text-is("${snapshot}")`);
    await this.#part("snapshots").locator("tr", { has: name }).getByText("Revert").click();
    await this.#submit("Revert");
  }

  #part(id: string): Locator {
    return this.#frame.locator(`#vm-${this.#name}-${id}`);
  }

  async #choose(placeholder: string, option: string): Promise<void> {
    await this.#dialog.getByPlaceholder(placeholder).fill(option);
    await this.#frame.getByRole("option", { name: option }).click();
  }

  async #enter(name: string, value: number): Promise<void> {
    const field = this.#dialog.getByRole("textbox", { name });
    await field.fill(String(value));
    await field.blur();
  }

  async #submit(name: string): Promise<void> {
    await this.#dialog.getByRole("button", { name, exact: true }).click();
    await this.#until(this.#frame.locator("body:not(:has([role=dialog]))"));
  }

  async #until(result: Locator): Promise<void> {
    const alert = this.#frame.locator(".pf-c-alert.pf-m-danger");
    // A failed button only puts a label beside the state. The message is behind this link.
    const details = this.#part("system-state").getByText("view more...");
    await result.or(alert).or(details).first().waitFor();
    const messages = await alert.allTextContents();
    if (await details.isVisible()) {
      await details.click();
      messages.push(await this.#frame.locator(".pf-c-popover").innerText());
    }
    if (messages.length > 0) throw new Error(`Cockpit shows an error: ${messages.join("\n")}`);
  }
}
