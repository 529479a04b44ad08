import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { defineGuests, guestsOn, readVms } from "../../src/guest/managed-vms.ts";
import { isOutsideNode } from "../../src/processes.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";
import { type Notifications, NotificationSchema, startNotifications } from "../support/notifications.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";

const POLL = { timeout: 2 * LIMIT_MS, interval: 1000 };
/** A host that is cut off cannot reach the webhook, but it can run this command. */
const COMMAND = "command {\n  run: /usr/bin/tee -a /tmp/notified\n}\n";

let product: ProductLab;
let messages: Notifications;
let mark = 0;

async function allRun(asked: number) {
  const states = async () => (await readVms(product.lab, asked))?.map(({ state }) => state);
  await expect.poll(states, POLL).toEqual(["running", "running"]);
  return (await readVms(product.lab, asked)) ?? [];
}

const news = () => messages.received.slice(mark).map(({ scope, state }) => `${scope} ${state}`);
const messageWith = (code: string) => messages.received.slice(mark).find(({ codes }) => codes.includes(code));
const problemsOn = async (id: number) => (await product.status(id))?.degraded.map(({ code }) => code);

describe("notifications of real hosts", { timeout: 400_000 }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("notify", { ...SIDE_BY_SIDE, guests: 2 });
    const { master } = await product.converged();
    messages = await startNotifications(product, COMMAND);
    await defineGuests(product.lab, master, [master], LIMIT_MS);
  }, 300_000);

  afterEach(() => {
    mark = messages.received.length;
  });

  afterAll(async () => {
    messages.stop();
    await product.down();
  });

  it("tell of the master's power cut once, and close it from another host", async () => {
    const { master } = await product.converged();
    await allRun(master);
    await product.lab.kill(master);
    const opened = await messages.first({ state: "opened" });
    expect(opened).toMatchObject({ scope: "cluster", vms: ["vm1", "vm2"] });
    expect(opened.text).toContain(`Cause: Node ${master} stopped responding`);
    const sender = Number(opened.host.replace("node ", ""));
    // A sender that is killed before it has read the receiver's answer rightly sends the message again.
    await expect
      .poll(() => product.shell(sender, "cat /var/lib/quorate/notify.state"), POLL)
      .toMatch(/"doneFor":\["command:[^"]+","webhook:/);
    await product.lab.signalNamed(sender, "journal", "SIGKILL");
    const third = product.ids.find((id) => id !== master && id !== sender);
    expect(await product.quorate(sender, "master", "move", String(third))).toMatchObject({ code: 0 });
    await product.lab.start(master);
    const closed = await messages.first({ state: "closed", id: opened.id });
    expect(closed.host).not.toBe(opened.host);
    expect(closed.text).toContain("power");
    expect(news(), JSON.stringify(messages.received)).toEqual(["cluster opened", "cluster closed"]);
  });

  it("tell of a VM that crashes, and not of the planned work before it", async () => {
    const [{ node } = { node: null }] = await allRun(2);
    const drained = String(node);
    for (const command of [
      ["vm", "stop", "vm2"],
      ["vm", "start", "vm2"],
      ["node", "drain", drained],
      ["node", "undrain", drained],
    ])
      expect(await product.quorate(2, ...command)).toMatchObject({ code: 0 });
    const owner = (await allRun(2)).find(({ vm }) => vm === "vm1")?.node ?? 0;
    await product.shell(owner, "kill -9 $(cat /run/libvirt/qemu/vm1.pid)");
    const opened = await messages.first({ state: "opened" }, mark);
    expect(opened).toMatchObject({ vms: ["vm1"], codes: expect.arrayContaining(["VM_ENDED"]) });
    await messages.first({ state: "closed", id: opened.id });
    expect(news(), JSON.stringify(messages.received)).toEqual(["cluster opened", "cluster closed"]);
  });

  it("come from a host that is cut off too, which keeps what it cannot deliver", async () => {
    const { master } = await product.converged();
    const vms = guestsOn(await allRun(master), master);
    await product.lab.partition([master]);
    await expect.poll(() => problemsOn(master), POLL).toContain("notify_failing");
    const lastLine = await product.shell(master, "tail -n 1 /tmp/notified");
    const own = NotificationSchema.parse(JSON.parse(lastLine));
    expect(own).toMatchObject({ scope: "host", state: "opened", codes: ["suspended"], vms });
    const opened = await messages.first({ state: "opened" }, mark);
    await product.lab.heal();
    await messages.first({ state: "closed", id: own.id });
    await messages.first({ state: "closed", id: opened.id });
    expect(news().sort(), JSON.stringify(messages.received)).toEqual([
      "cluster closed",
      "cluster opened",
      "host closed",
      "host opened",
    ]);
  });

  it("tell of a forced stop", async () => {
    await allRun(2);
    await product.shell(2, "quorate vm stop --force vm2 && quorate vm start vm2");
    const opened = await messages.first({ state: "opened" }, mark);
    expect(opened).toMatchObject({ vms: ["vm2"], codes: ["VM_ENDED_HARD"] });
    await messages.first({ state: "closed", id: opened.id });
  });

  it("tell of a flush of nftables beside a fenced VM, once its frozen node is back", async () => {
    const { master } = await product.converged();
    const host = (await allRun(master)).find(({ vm }) => vm === "vm1")?.node ?? 0;
    await product.lab.freeze(host, isOutsideNode);
    await product.shell(host, "nft flush ruleset");
    await expect.poll(() => product.shell(host, "ip rule"), POLL).toContain("uidrange");
    await product.lab.thaw(host);
    await expect
      .poll(() => messageWith("VM_GATE_MISSING")?.text, POLL)
      .toMatch(/while vm1 had to be cut off/);
    // The problem would otherwise last for a day.
    await product.lab.signalNamed(host, "failover-actuator", "SIGKILL");
    const ids = (wanted: string) =>
      messages.received.flatMap(({ id, state }) => (state === wanted ? id : []));
    await expect.poll(() => ids("opened").filter((id) => !ids("closed").includes(id)), POLL).toEqual([]);
  });

  it("are tested by a command, and missed by status where a file is refused or missing", async () => {
    expect(await product.quorate(4, "notify", "test")).toMatchObject({ code: 0 });
    await messages.first({ state: "test" });
    await product.shell(4, "chmod 644 /etc/quorate/notify.conf");
    await product.shell(8, "rm /etc/quorate/notify.conf");
    expect(await product.quorate(4, "notify", "test")).toMatchObject({ code: 78 });
    await expect.poll(() => problemsOn(4), POLL).toEqual(["notify_refused"]);
    await expect.poll(() => problemsOn(2), POLL).toEqual(["notify_incomplete", "notify_incomplete"]);
    expect(news(), JSON.stringify(messages.received)).toEqual(["host test"]);
  });
});
