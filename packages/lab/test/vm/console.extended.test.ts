import { mentioning } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { DEFINITION_DIRECTORY } from "../../src/guest/guests.ts";
import { readVms } from "../../src/guest/managed-vms.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";
import { accessibilityProblems, outcomeOf, withConsole } from "../support/browser.ts";
import { readVmPage, runOnAllVms } from "../support/browser-vms.ts";
import { startNotifications } from "../support/notifications.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";

const RULES = `machines {
\tvm {\n\t\tname: vm1\n\t\tprobe: http://172.31.223.151/\n\t}
\tvm {\n\t\tname: vm2\n\t\tafter: vm1\n\t}
`;

const POLL = { timeout: LIMIT_MS, interval: 500 };

let product: ProductLab;

const lineOf = async (asked: number, name: string) =>
  (await readVms(product.lab, asked))?.find(({ vm }) => vm === name);

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("the console with VMs", { timeout: 300_000 }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("console", { ...SIDE_BY_SIDE, guests: 3 }, (plan) => {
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

  it("edits a group, and rebalances by it", async () => {
    const { master, slaves } = await product.converged();
    const areTogether = async () =>
      (await lineOf(master, "vm1"))?.node === (await lineOf(master, "vm2"))?.node;
    const wereTogether = await areTogether();
    const placement = wereTogether ? "apart" : "together";
    const groups = async () => JSON.parse(await product.shell(master, "quorate group list --json")).groups;
    await withConsole(product, slaves[0] ?? 0, async (page) => {
      const dialog = page.getByRole("dialog");
      const follow = (name: string) => page.getByRole("link", { name }).click();
      const confirm = async (name: string, preview: string) => {
        await dialog.getByText(preview).waitFor();
        expect(await accessibilityProblems(page)).toEqual([]);
        await dialog.getByRole("button", { name }).click();
        try {
          await outcomeOf(page);
        } finally {
          await dialog.getByRole("button", { name: "Close" }).click();
        }
      };
      await follow("Groups");
      await follow("Add a group");
      await dialog.getByLabel("VMs").fill("vm1, vm2");
      await dialog.getByRole("combobox").first().selectOption(placement);
      await confirm("Add it", "rebalance afterwards");
      await page.getByRole("cell", { name: "not met" }).waitFor();
      expect(await accessibilityProblems(page)).toEqual([]);

      await follow("Rebalance");
      await confirm("Rebalance", "is live-migrated from");
      await page.getByRole("cell", { name: "met", exact: true }).waitFor();
      expect(await areTogether()).toBe(!wereTogether);

      await follow("Edit the group");
      await dialog.getByLabel("VMs").fill("vm1, vm3");
      await expect(confirm("Change it", "manages no VM vm3")).rejects.toThrow("It failed.");
      expect(await groups()).toMatchObject([{ placement, strict: true, members: ["vm1", "vm2"] }]);
      await product.shell(master, `quorate vm define ${DEFINITION_DIRECTORY}/vm3.xml && quorate vm stop vm3`);
      await follow("Edit the group");
      await dialog.getByLabel("VMs").fill("vm1, vm3");
      await dialog.getByLabel("cannot be met").selectOption("yes");
      await confirm("Change it", "--soft vm1 vm3");
      expect(await groups()).toMatchObject([{ placement, strict: false, members: ["vm1", "vm3"] }]);
      await follow("Edit the group of vm1, vm3");
      await dialog.getByRole("radio", { name: "Remove it" }).click();
      await confirm("Remove it", "is removed");
      await page.getByText("There are no groups").waitFor();
    });
  });

  it("keeps a crash loop and its incident open when the master dies", async () => {
    const { master, slaves } = await product.converged();
    const [survivor = 0] = slaves;
    const messages = await startNotifications(product);
    onTestFinished(() => messages.stop());
    // All that is recorded about the crashes is then in the journal that is lost.
    if ((await lineOf(master, "vm2"))?.node !== master)
      await product.shell(master, `quorate vm move vm2 ${master}`);
    await product.shell(master, "quorate vm policy vm2 --max-restarts 1");
    const crash = () => product.shell(master, "kill -9 $(cat /run/libvirt/qemu/vm2.pid)");
    const shown = async () =>
      JSON.parse(await product.shell(survivor, "quorate vm list --json")).machines.find(
        ({ vm }: { vm: string }) => vm === "vm2",
      );
    await crash();
    await expect.poll(shown, POLL).toMatchObject({ state: "running", restarts: 1 });
    await crash();
    const ofLoop = () => messages.received.filter(({ codes }) => codes.includes("machine_keeps_ending"));
    await expect.poll(ofLoop, POLL).toMatchObject([{ state: "opened" }]);

    const mark = messages.received.length;
    await product.lab.kill(master);
    const loss = await messages.first({ state: "opened" }, mark);
    await expect.poll(shown, POLL).toMatchObject({ isCrashLoop: true, restarts: 1 });
    const why = JSON.parse(await product.shell(survivor, "quorate why vm:vm2 --json"));
    expect(why).toMatchObject({ decision: { code: "VM_CRASH_LOOP" }, incident: { endedAtMs: null } });
    await withConsole(product, survivor, async (page) => {
      await page.locator(".incident", { hasText: "vm2 is in a crash loop" }).waitFor();
    });
    await product.lab.start(master);
    await messages.first({ state: "closed", id: loss.id });
    expect(await shown()).toMatchObject({ isCrashLoop: true, restarts: 1 });
    expect(ofLoop()).toHaveLength(1);
    const withAllJournals = JSON.parse(await product.shell(survivor, "quorate why vm:vm2 --json"));
    expect(withAllJournals).toMatchObject({ decision: { node: master }, incident: { endedAtMs: null } });

    await product.shell(survivor, "quorate vm start vm2");
    await messages.first({ state: "closed", id: ofLoop()[0]?.id ?? "" });
  });

  it("plans, starts and cancels a rolling reboot", async () => {
    const { master, slaves } = await product.converged();
    // With this script no host goes down, so the run waits at the first one.
    for (const id of product.ids)
      await product.shell(id, "echo '#!/bin/sh' > /etc/quorate/power && chmod 700 /etc/quorate/power");
    await withConsole(product, slaves[0] ?? 0, async (page) => {
      const dialog = page.getByRole("dialog");
      const confirm = async (name: string) => {
        await dialog.getByRole("button", { name }).click();
        await outcomeOf(page);
        await dialog.getByRole("button", { name: "Close" }).click();
      };
      await page.getByRole("link", { name: "Reboot all hosts" }).click();
      await dialog.getByLabel("to confirm").fill("reboot");
      expect(await dialog.innerText()).toContain(`Node ${master} is drained and rebooted.`);
      const sent = page.waitForRequest((request) => request.method() === "POST");
      await confirm("Reboot all hosts");
      expect((await sent).postDataJSON()).toHaveProperty("interrupt_only");
      const card = page.getByRole("region", { name: "Rolling reboot" });
      await card.getByText("host 1 of 3").waitFor();
      await page.setViewportSize({ width: 360, height: 800 });
      expect(await accessibilityProblems(page)).toEqual([]);
      await card.getByRole("link", { name: "Cancel it" }).click();
      await confirm("Cancel the rolling reboot");
      await card.getByText("was cancelled").waitFor();
    });
  });
});
