import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { guestOf } from "../../src/guest/guests.ts";
import { defineGuests } from "../../src/guest/managed-vms.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";
import { type Notifications, startNotifications } from "../support/notifications.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";

const POLL = { timeout: 2 * LIMIT_MS, interval: 1000 };
const VMS = ["vm1", "vm2"];

let product: ProductLab;
let messages: Notifications;
let mark = 0;

const readyGuests = async () =>
  (await product.quorate(2, "vm", "list")).stdout.match(/running +ready/g)?.length;
const news = () =>
  messages.received.slice(mark).flatMap(({ scope, state }) => (scope === "cluster" ? state : []));

/** Checks that `why` and `incident` on these hosts give the cause of the message. */
async function expectAgreement(ids: readonly number[], cause: string | undefined): Promise<void> {
  const summary = { cause, effect: expect.stringContaining("vm1 and vm2 were restarted") };
  for (const id of ids) {
    const why = await product.shell(id, "quorate why --json");
    expect(JSON.parse(why), `node ${id}: ${why}`).toMatchObject({
      summary,
      incident: { hosts: product.ids, vms: VMS },
    });
    expect(JSON.parse(await product.shell(id, "quorate incident -n 1 --json"))).toMatchObject({
      incidents: [{ summary }],
    });
  }
}

describe("a blackout of real hosts", { timeout: 400_000 }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("blackout", { ...SIDE_BY_SIDE, guests: 2 });
    const { master } = await product.converged();
    messages = await startNotifications(product);
    await defineGuests(product.lab, master, [4, 8], LIMIT_MS);
    // vm2 takes longer than the 15 s for which all must be in order before a closing message.
    await product.shell(
      2,
      `quorate vm policy vm1 --probe http://${guestOf(1).address}/ && quorate vm policy vm2 --after vm1 --ready-after 30s`,
    );
  }, 300_000);

  afterEach(() => {
    mark = messages.received.length;
  });

  afterAll(async () => {
    messages.stop();
    await product.down();
  });

  it("is told once, with every VM, and is over when the last guest is ready", async () => {
    await Promise.all(product.ids.map((id) => product.lab.kill(id)));
    await Promise.all(product.ids.map((id) => product.lab.start(id)));
    const opened = await messages.first({ state: "opened", scope: "cluster" });
    expect(opened).toMatchObject({ vms: VMS, codes: expect.arrayContaining(["BLACKOUT"]) });
    const [cause] = opened.text.split("\n");
    expect(cause).toContain("all hosts went down at about");
    const closed = await messages.first({ state: "closed", id: opened.id });
    expect(await readyGuests()).toBe(2);
    expect(closed.text).toContain(`Cause: ${cause}`);
    await expectAgreement(product.ids, cause);
    expect(news(), JSON.stringify(messages.received)).toEqual(["opened", "closed"]);
  });

  it("is told if the hosts go down one after another, and only a majority returns", async () => {
    await product.lab.kill(8);
    await messages.first({ state: "opened", scope: "cluster" }, mark);
    await Promise.all([2, 4].map((id) => product.lab.kill(id)));
    await Promise.all([2, 4].map((id) => product.lab.start(id)));
    const blackouts = () => messages.received.slice(mark).filter(({ codes }) => codes.includes("BLACKOUT"));
    await expect.poll(blackouts, POLL).toMatchObject([{ vms: VMS }]);
    const cause = blackouts()[0]?.text.split("\n")[0];
    expect(cause).toMatch(/one after another: node 8 at .* Node 8 did not come back/);
    await expect.poll(() => product.shell(2, "quorate why --json"), POLL).toContain("were restarted");
    await expectAgreement([2, 4], cause);
  });
});
