/** `quorate why` and `quorate log` on real hosts: what was done is what they say. */
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, expect, it, onTestFinished } from "vitest";
import { z } from "zod";
import { waitUntil } from "../../src/processes.ts";
import { LIMIT_MS, type ProductLab } from "../product-lab.ts";

/** Longer than decisions of one story lie apart. */
const INCIDENT_MS = 10_000;

const WhySchema = z.object({
  sentence: z.string().min(1),
  cause: z.object({ kind: z.string() }).nullable(),
  decision: z.object({ node: z.int(), code: z.string(), service: z.string(), wallMs: z.int() }),
  rule: z.string().nullable(),
  before: z.array(z.object({ message: z.string() })),
  others: z.array(
    z.object({
      node: z.int(),
      sentence: z.string().nullable(),
      cause: z.object({ kind: z.string() }).nullable(),
    }),
  ),
});
type Why = z.infer<typeof WhySchema>;

let product: ProductLab;

/** Waits until the node explains something that fits. */
async function whyOf(id: number, about: string[], wanted: (why: Why) => boolean): Promise<Why> {
  let last: Why | null = null;
  let said = "";
  const came = await waitUntil(
    async () => {
      const result = await product.quorate(id, "why", ...about, "--json");
      said = result.stdout + result.stderr;
      if (result.code !== 0) return false;
      last = WhySchema.parse(JSON.parse(result.stdout));
      return wanted(last);
    },
    LIMIT_MS,
    500,
  );
  if (!came || last === null) throw new Error(`node ${id} does not say so, but: ${toldBy(last)}\n${said}`);
  return last;
}

/** What follows within seconds is told as one story, by what began it. */
async function untilIncidentIsOver(id: number): Promise<void> {
  for (;;) {
    const { decision } = await whyOf(id, [], () => true);
    const leftMs = decision.wallMs + INCIDENT_MS - Date.now();
    if (leftMs <= 0) return;
    await sleep(leftMs);
  }
}

/** In one line: a summary shows no more of an error. */
function toldBy(why: Why | null): string {
  return why === null
    ? "nothing"
    : `${why.sentence} (${why.decision.code}, cause ${why.cause?.kind ?? "none"})`;
}

const pidOf = async (id: number, name: string) =>
  (await product.shell(id, `cut -d' ' -f1 /run/quorate/pids/${name}.pid`)).trim();

export function describeWhy(bed: () => ProductLab): void {
  beforeAll(() => {
    product = bed();
  });

  it("names the process that was killed, and the signal; the journal's own death costs nothing", async () => {
    const { master } = await product.whole();
    await untilIncidentIsOver(master);
    await product.shell(master, `kill -9 ${await pidOf(master, "journal")}`);
    await product.shell(master, `kill -9 ${await pidOf(master, "quorum-evaluator")}`);
    const why = await whyOf(master, [], ({ cause }) => cause?.kind === "process-killed");
    expect(why.sentence).toContain("quorum-evaluator");
    expect(why.sentence).toContain("killed by SIGKILL");
    const log = await product.quorate(master, "log", "--level", "detail", "-n", "1000");
    expect(log.code).toBe(0);
    // What was decided while the journal was away is there too.
    for (const words of ["journal (pid", "quorum-evaluator (pid", "Master of term"]) {
      expect(log.stdout).toContain(words);
    }
    expect(log.stdout).not.toContain("DECISIONS_LOST");
  });

  it("tells a cut cable from a silent host: the victim knows, the others say that they cannot", async () => {
    const before = await product.whole();
    const [other = 0] = before.slaves;
    await untilIncidentIsOver(other);
    const cutMs = Date.now();
    await product.lab.cut(before.master);
    onTestFinished(() => product.lab.heal());
    const seen = await whyOf(
      other,
      [],
      ({ decision, cause }) =>
        decision.wallMs > cutMs &&
        ["MASTER", "MASTER_KNOWN"].includes(decision.code) &&
        cause?.kind === "peer-silent",
    );
    expect(seen.sentence).toMatch(
      new RegExp(`because node ${before.master} fell silent: last heard .* on ring 0`),
    );
    expect(seen.sentence).toContain("both look alike");
    expect(seen.rule).toMatch(/master/);
    const own = await whyOf(before.master, [], ({ cause }) => cause?.kind === "no-carrier");
    expect(own.sentence).toMatch(/lost the mastership|gave the mastership/);
    const about = await whyOf(other, [`node:${before.master}`], ({ cause }) => cause !== null);
    expect(about.sentence).toContain(`node ${before.master}`);
    await product.lab.heal();
    // Being back does not hide why it was away.
    await product.whole();
    const later = await whyOf(before.master, [], ({ cause }) => cause?.kind === "no-carrier");
    expect(later.sentence).toBe(own.sentence);
    // And now the others know it from the host itself.
    const told = await whyOf(
      other,
      [`node:${before.master}`],
      ({ decision, cause }) => decision.node === before.master && cause?.kind === "no-carrier",
    );
    expect(told.sentence).not.toContain("look alike");
    // So does who gets it as a file, and has no cluster.
    const file = "/tmp/incident.gz";
    const written = await product.quorate(other, "incident", `node:${before.master}`, "--bundle", file);
    expect(written.stdout).toContain("what 3 of 3 hosts decided");
    const read = await whyOf(
      other,
      [`node:${before.master}`, "--bundle", file, "--run-dir", "/none"],
      () => true,
    );
    // By how much the other host's clock is ahead is measured anew each time.
    const { code } = told.decision;
    expect(read).toMatchObject({ decision: { code }, cause: told.cause, others: told.others });
  });

  it("names what others did to the kernel", async () => {
    const { master } = await product.whole();
    await product.shell(master, "nft flush ruleset");
    const why = await whyOf(master, [], ({ cause }) => cause?.kind === "ruleset-flushed");
    expect(why.sentence).toContain("table ip quorate is missing");
  });

  it("names who moved the role, where, and with which command", async () => {
    const { master, slaves } = await product.whole();
    const [id = 0] = slaves;
    await untilIncidentIsOver(master);
    await product.quorate(id, "master", "move", `node-${id}`);
    const why = await whyOf(master, [], ({ cause }) => cause?.kind === "operator");
    expect(why.sentence).toContain(`(root on node-${id}: quorate master move node-${id})`);
  });

  it("says of who claims the cluster address whether it is one of our hosts", async () => {
    const { master } = await product.whole();
    const [vip = ""] = product.lab.record().vips;
    const claim = `ip address add ${vip}/32 dev vip0; arping -q -A -c 3 -I vip0 ${vip}; ip address del ${vip}/32 dev vip0`;
    await product.lab.exec("client", ["sh", "-c", claim]);
    const mac = (await product.lab.exec("client", ["cat", "/sys/class/net/vip0/address"])).stdout.trim();
    const words = `${mac}, which answers for ${vip}, is no host of this cluster`;
    const said = async () => (await product.quorate(master, "log", "-n", "100")).stdout.includes(words);
    expect(await waitUntil(said, LIMIT_MS, 500)).toBe(true);
  });

  it("works while everything of ours is stopped, and says how old it is", async () => {
    const { slaves } = await product.whole();
    const [id = 0] = slaves;
    const supervisor = await pidOf(id, "supervisor");
    await product.shell(id, `kill -STOP ${supervisor}`);
    for (const name of ["journal", "nats-server", "quorum-evaluator", "membership"]) {
      await product.shell(id, `kill -9 ${await pidOf(id, name)}`);
    }
    const result = await product.quorate(id, "why");
    expect(result.code).toBe(0);
    expect(result.stdout).toContain("the journal service does not run");
    await product.shell(id, `kill -CONT ${supervisor}`);
    // The others have missed it meanwhile, or have not: then it tells by itself.
    const ownSide = ({ sentence, cause, others }: Why) =>
      [{ sentence, cause }, ...others].find((side) => side.cause?.kind === "process-killed")?.sentence;
    const why = await whyOf(id, [], (told) => ownSide(told) !== undefined);
    expect(ownSide(why)).toContain("quorum-evaluator");
  });
}
