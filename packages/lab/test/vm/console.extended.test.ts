import { mentioning } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { DEFINITION_DIRECTORY } from "../../src/guest/guests.ts";
import { ProductLab } from "../product-lab.ts";
import { accessibilityProblems, withConsole } from "../support/browser.ts";
import { readVmPage, runOnAllVms } from "../support/browser-vms.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";

const RULES = `machines {
\tvm {\n\t\tname: vm1\n\t\tprobe: http://172.31.223.151/\n\t}
\tvm {\n\t\tname: vm2\n\t\tafter: vm1\n\t}
`;

let product: ProductLab;

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("the console with VMs", { timeout: 300_000 }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("console", { ...SIDE_BY_SIDE, guests: 2 }, (plan) => {
      for (const { program } of plan.hosts)
        program.configuration = program.configuration.replace(
          /^machines \{\n/m,
          `${RULES}\tshutdown_grace: 2000\n`,
        );
      return plan;
    });
  });

  afterAll(() => product?.down());

  it("follows a failover until the guest is ready, and then moves, stops and starts all VMs", async () => {
    const { master, slaves } = await product.converged();
    const [lost = 0, watching = 0] = slaves;
    for (const vm of ["vm1", "vm2"])
      await product.shell(lost, `quorate vm define ${DEFINITION_DIRECTORY}/${vm}.xml`);
    await withConsole(product, watching, async (page) => {
      const bothAre = (name: string) => page.getByRole("cell", { name, exact: true }).nth(1).waitFor();
      await page.getByRole("heading", { name: "2 VMs are running. Nothing is degraded." }).waitFor();
      const before = await readVmPage(page, "vm2");
      expect(before).toMatchObject({
        flaws: [],
        rules: mentioning("Starts after", "vm1"),
        failover: mentioning("vm1", "ready"),
      });

      await page.getByRole("link", { name: "Overview" }).click();
      await product.lab.kill(lost);
      const incident = page.locator(".incident", { hasText: `Node ${lost} fell silent` });
      await incident.getByText(/vm1 was ready on .*vm2 was started on/).click();
      await incident.getByText("VM with a probe ready").waitFor();
      expect(await accessibilityProblems(page)).toEqual([]);
      const planned = /restarted on (node \d+)/.exec(before.failover)?.[1] ?? "nowhere";
      expect(await incident.innerText()).toContain(`vm2 started on ${planned}`);

      await product.lab.start(lost);
      await product.converged();
      expect(await runOnAllVms(page, "Move", String(lost))).toContain("2 succeeded");
      expect(await product.shell(lost, "virsh list --name | sort | xargs")).toBe("vm1 vm2\n");
      expect(await runOnAllVms(page, "Shut down", "2")).toContain("2 succeeded");
      await bothAre("stopped");
      expect(await product.shell(lost, "virsh list --name")).toBe("\n");
      expect(await runOnAllVms(page, "Start")).toContain("2 succeeded");
      await bothAre("running");

      await page.getByRole("table").getByRole("link", { name: "vm2" }).click();
      await page.getByRole("link", { name: "Change its rules" }).click();
      const dialog = page.getByRole("dialog");
      await dialog.getByLabel("Starts after").fill("");
      await dialog.getByLabel("If it shuts down").selectOption("stay-off");
      await dialog.getByText("quorate vm policy --after=default --on-shutdown=stay-off vm2").waitFor();
      expect(await accessibilityProblems(page)).toEqual([]);
      await dialog.getByRole("button", { name: "Change its rules" }).click();
      await page.getByRole("region", { name: "Rules" }).getByText("it stays off").waitFor();
      expect((await product.quorate(master, "vm", "show", "vm1")).stdout).toEqual(mentioning("vda", "vmbr0"));
    });
  });
});
