/** The manual's way out for a cluster on which Quorate cannot run, and its way back. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { MaintenanceBed, POLL } from "./maintenance-bed.ts";

const NODE = "/usr/lib/quorate/node";

describe.runIf(process.arch === "x64")("hosts on which Quorate cannot run", { timeout: 900_000 }, () => {
  let bed: MaintenanceBed;

  beforeAll(async () => {
    bed = await MaintenanceBed.start(3);
  });
  afterAll(() => bed?.stop());

  const instances = async (state: string) =>
    (await bed.onAll(`virsh list --name ${state}`)).map((names) => names.trim());

  async function expectAnswers(guests: readonly string[]): Promise<void> {
    const sinceMs = Date.now();
    for (const name of guests) {
      const answer = bed.guests.waitFor(
        ({ guest, sentMs }) => guest === name && sentMs > sinceMs,
        POLL.timeout,
      );
      expect(await answer, name).not.toBeNull();
    }
  }

  it("let their paused VMs go on", async () => {
    await bed.onAll(`mv ${NODE} ${NODE}.away; systemctl kill --signal KILL quorate`);
    await expect.poll(() => instances("--state-paused"), POLL).toEqual(["web1", "web2", "web3"]);
    await bed.hosts.follow("without-quorate");
    await expectAnswers(["vm1", "vm2", "vm3"]);
  });

  it("start nothing after a reboot, even if Quorate would work again", async () => {
    await bed.onAll(`mv ${NODE}.away ${NODE}`);
    await bed.hosts.host(8).reboot();
    expect(await bed.onAll("systemctl is-active quorate || true")).not.toContain("active\n");
    expect(await instances("")).toEqual(["web1", "web2", ""]);
    await expectAnswers(["vm1", "vm2"]);
  });

  it("return to Quorate, which restarts only the VM of the rebooted host", async () => {
    await bed.hosts.follow("with-quorate-again");
    expect(await bed.settle()).toEqual([1, 1, 2]);
  });
});
