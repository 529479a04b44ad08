import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { guestsServe } from "../../src/guest/managed-vms.ts";
import { sharedDisks } from "../../src/guest/double-starts.ts";
import { DEFINITION_DIRECTORY } from "../../src/guest/guests.ts";
import { VmWatchers } from "../../src/guest/watchers.ts";
import { DEFAULT_TOPOLOGY } from "../../src/index.ts";
import type { LabPlan } from "../../src/plan.ts";
import { waitUntil } from "../../src/processes.ts";
import { Boards } from "../support/fake-bmcs.ts";
import { confirmOffInConsole } from "../support/browser.ts";
import { ProductLab } from "../product-lab.ts";
import { LOW_PROBE_RATE } from "../support/probe-rate.ts";

const LIMIT_MS = 60_000;
const POLL_MS = 100;

let product: ProductLab;
let watchers: VmWatchers;
let boards: Boards;
/** The host that the operator has confirmed off. */
let confirmed = 0;

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("a VM that no gate can fence", () => {
  beforeAll(async () => {
    const withBoards = (plan: LabPlan) => {
      boards = new Boards(
        plan.root,
        plan.hosts.map(({ id }) => id),
        (id) => product.lab.kill(id),
      );
      for (const host of plan.hosts) host.program.configuration += boards.section();
      return plan;
    };
    product = await ProductLab.up("power-off", { ...DEFAULT_TOPOLOGY, guests: 1 }, withBoards);
    watchers = await VmWatchers.start(product.lab, LOW_PROBE_RATE);
  });

  afterAll(async () => {
    await watchers?.stop();
    await product?.down();
    boards?.end();
  });

  const ownerNow = async (excused: readonly string[] = []): Promise<number> => {
    const { master } = await product.converged(excused);
    const vms = await guestsServe(product.lab, watchers.guests, master, LIMIT_MS);
    const node = vms?.[0]?.node ?? null;
    if (node === null) throw new Error(`vm1 does not serve\n${product.logTails()}`);
    return node;
  };
  const answerOfVm1 = (unlike?: string) => watchers.guests.waitFor(({ run }) => run !== unlike, LIMIT_MS);
  const others = (id: number) => product.ids.filter((each) => each !== id);
  const printedAnywhere = async (ids: readonly number[], command: string[], text: string) =>
    waitUntil(
      async () => {
        const all = await Promise.all(ids.map((id) => product.quorate(id, ...command)));
        return all.some(({ stdout }) => stdout.includes(text));
      },
      LIMIT_MS,
      POLL_MS * 3,
    );

  it("is started elsewhere only after the power device has switched its silent host off", async () => {
    const { master } = await product.converged();
    const [first = 0] = others(master);
    const extra = "<interface type='user'><model type='virtio'/><rom enabled='no'/></interface>";
    const file = "/run/ungated.xml";
    const source = `${DEFINITION_DIRECTORY}/vm1.xml`;
    await product.shell(master, `sed "s|</interface>|</interface>${extra}|" ${source} > ${file}`);
    const defined = await product.quorate(master, "vm", "define", file, "--node", String(first));
    expect(defined.stdout).toContain("not relocatable by lease");
    const owner = await ownerNow();
    expect((await product.quorate(master, "vm", "list")).stdout).toContain("by power device");
    const before = await answerOfVm1();
    const traffic = watchers.storage.observe();
    await product.lab.partition([owner]);
    const after = await answerOfVm1(before?.run);
    expect(after?.run).not.toBe(before?.run);
    expect(boards.cut).toEqual([owner]);
    // The other hosts also query the device periodically, from 30 s after their start.
    expect(boards.calls(owner).join(" ")).toMatch(/^(status )+off( status)+$/);
    expect(sharedDisks(traffic.report())).toEqual([]);
    traffic.close();
    expect(await printedAnywhere(others(owner), ["log", "-n", "200"], "its power device reports")).toBe(true);
    await product.lab.heal();
    await product.lab.start(owner);
    boards.powered(owner);
  });

  it("waits for an operator's confirmation if the power device does not respond", async () => {
    const owner = await ownerNow();
    const before = await answerOfVm1();
    boards.makeUnresponsive(owner);
    const [asked = 0] = others(owner);
    const alive = await product.quorate(asked, "node", "confirm-off", String(owner), "--yes");
    expect(alive.stderr).toMatch(/is a member of the cluster|is the master/);
    await product.lab.kill(owner);
    expect(await printedAnywhere(others(owner), ["vm", "list"], "quorate node confirm-off")).toBe(true);
    expect(await confirmOffInConsole(product, asked, owner)).toMatch(/^vm1: starts on node \d+$/m);
    const after = await answerOfVm1(before?.run);
    expect(after?.run).not.toBe(before?.run);
    expect(boards.cut).toHaveLength(1);
    confirmed = owner;
  });

  it("starts under the next master without another confirmation, and moves to its host once that is back", async () => {
    const [one = 0, other = 0] = others(confirmed);
    const { leader } = await product.until(one, (status) => status.leader !== null);
    const next = leader === one ? other : one;
    await product.shell(one, `quorate master move ${next}`);
    expect(await printedAnywhere([next], ["status"], "confirmed to an earlier master")).toBe(true);
    await product.shell(next, "quorate vm stop --force vm1 && quorate vm start vm1");
    await product.lab.start(confirmed);
    // That host's power device still does not respond.
    await ownerNow(["TOOL_FAILED"]);
    await product.shell(next, `quorate vm move vm1 ${confirmed}`);
    expect(await ownerNow(["TOOL_FAILED"])).toBe(confirmed);
  });
});
