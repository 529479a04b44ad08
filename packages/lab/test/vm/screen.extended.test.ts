import { mentioning } from "@quorate/testing";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { VIP } from "../../src/configuration.ts";
import { ProductLab } from "../product-lab.ts";
import { accessibilityProblems, withConsole } from "../support/browser.ts";
import { colourOn, installPainter, painterXml } from "../support/painting-guest.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";

const ON_PORT = "<graphics type='vnc' autoport='yes' listen='127.0.0.1' passwd='sesame'/>";
const ON_SOCKET = "<graphics type='vnc'><listen type='socket'/></graphics>";

let product: ProductLab;

const withXml = (host: number, xml: string, command: string) =>
  product.shell(host, `cat > /tmp/vm.xml <<'END'\n${xml}END\n${command} /tmp/vm.xml`);
const shows = (page: Page, colour: string) => expect.poll(() => colourOn(page)).toBe(colour);

async function openScreen(page: Page, vm: string): Promise<void> {
  await page.getByRole("navigation").getByRole("link", { name: "VMs" }).click();
  await page.getByRole("table").getByRole("link", { name: vm, exact: true }).click();
  await page.getByRole("link", { name: "Show its screen" }).click();
}

async function typePassword(page: Page, password: string): Promise<void> {
  await page.getByLabel("VNC password").fill(password);
  await page.keyboard.press("Enter");
}

/** Returns what the dialog said beforehand. */
async function adopt(page: Page, vm: string): Promise<string> {
  await page.getByRole("link", { name: `Adopt ${vm}` }).click();
  const dialog = page.getByRole("dialog");
  const button = dialog.getByRole("button", { name: "Adopt it" });
  await button.waitFor();
  const preview = await dialog.innerText();
  await button.click();
  await dialog.getByText(/It succeeded|It failed/).waitFor();
  expect(await dialog.innerText()).toContain("It succeeded");
  await dialog.getByRole("button", { name: "Close" }).click();
  return preview;
}

// The guest is a program for x86.
describe.runIf(process.arch === "x64")("screens and adoption in the console", () => {
  beforeAll(async () => {
    product = await ProductLab.up("screen", { ...SIDE_BY_SIDE, guests: 3 }, (plan) => {
      // libvirt can start a VM by itself only while no configuration puts its storage behind the gates.
      for (const { program } of plan.hosts)
        program.configuration =
          program.configuration.replaceAll(/^\tstorage \{[^}]*\}\n/gm, "") + "console {\n\tport: 7443\n}\n";
      return plan;
    });
    for (const host of product.ids) await product.shell(host, installPainter());
  });

  afterAll(() => product?.down());

  it("adopts another host's VMs, and shows a screen on a socket or says why there is none", async () => {
    const [maker = 0, watching = 0] = (await product.converged()).slaves;
    await withXml(maker, painterXml(2, ON_SOCKET), "virsh define");
    await withXml(maker, painterXml(3, ""), "virsh define");
    await product.shell(maker, "virsh start vm2");
    await withConsole(product, watching, async (page) => {
      await page.getByRole("navigation").getByRole("link", { name: "VMs" }).click();
      const offers = page.getByRole("region", { name: "Not managed yet" });
      await offers.getByRole("row", { name: `vm2 running node ${maker}` }).waitFor();
      expect(await accessibilityProblems(page)).toEqual([]);
      expect(await adopt(page, "vm2")).toEqual(
        mentioning(`live-migrated from node ${maker}`, `quorate vm adopt --node ${maker}`),
      );
      expect(await adopt(page, "vm3")).toContain("stays off");
      await offers.waitFor({ state: "detached" });

      await openScreen(page, "vm2");
      await shows(page, "blue");
      await openScreen(page, "vm3");
      await page.getByText("quorate vm start vm3").waitFor();
      await product.shell(maker, "quorate vm start vm3");
      await page.getByText(/vm3 has no VNC display.*<graphics/).waitFor();
    });
  });

  it("shows that screen over HTTPS on the cluster address, but not to a viewer", async () => {
    const {
      master,
      slaves: [outside = 0],
    } = await product.converged();
    await withConsole(product, outside, async (local) => {
      const logIn = async (role: string) => {
        const token = await product.shell(master, `quorate token create ${role}1 --role ${role} | tail -n 1`);
        const page = await (local.context().browser() as Browser).newPage({ ignoreHTTPSErrors: true });
        await page.goto(`https://${VIP}:7443/#page=screen&vm=vm2&login=${token.trim()}`);
        return page;
      };
      await (await logIn("viewer")).getByText("may only look").waitFor();
      await shows(await logIn("operator"), "blue");
    });
  });

  it("takes a password and keys, follows a move and a failover, and ends with the login", async () => {
    const { master, slaves } = await product.converged();
    const [next = 0, watching = 0] = slaves;
    await withXml(master, painterXml(1, ON_PORT), "quorate vm define");
    await withConsole(product, watching, async (page) => {
      const complaints: string[] = [];
      page.on("pageerror", ({ message }) => complaints.push(message));
      page.on("console", (line) => line.text().includes("Content Security") && complaints.push(line.text()));
      await openScreen(page, "vm1");
      await typePassword(page, "wrong");
      await page.getByText("refused the password").waitFor();
      await page.getByRole("button", { name: "Try again" }).click();
      await typePassword(page, "sesame");
      await shows(page, "blue");
      await page.keyboard.press("2");
      await shows(page, "green");
      expect(await accessibilityProblems(page)).toEqual([]);

      await product.shell(master, `quorate vm move vm1 ${next}`);
      await page.getByText(`Connected to node ${next}`).waitFor();
      await shows(page, "green");
      await page.keyboard.press("4");
      await shows(page, "red");
      await page.keyboard.press("Control+Alt+Shift");
      expect(await page.locator(":focus").innerText()).toBe("Type");
      const listeners = await product.shell(next, "ss -Hltn 'sport >= 5900 and sport < 6000'");
      expect(listeners.match(/\S+(?=:59\d\d)/g)).toEqual(["127.0.0.1"]);
      expect(await product.shell(watching, "quorate log")).toContain("root opened the screen of vm1");

      await product.lab.kill(next);
      await expect.poll(() => colourOn(page), { timeout: 90_000 }).toBe("blue");

      // As from another tab: this page is not told.
      await page.evaluate(`fetch("/api/v1/session", { method: "DELETE" })`);
      await page.getByText("Log in as an operator").waitFor();
      expect([await colourOn(page), complaints]).toEqual(["", []]);
    });
  });
});
