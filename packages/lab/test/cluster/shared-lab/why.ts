/** Tests on real hosts that `quorate why` and `quorate log` report what was actually done. */
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, expect, it, onTestFinished } from "vitest";
import { z } from "zod";
import { waitUntil } from "../../../src/processes.ts";
import { LIMIT_MS, type ProductLab } from "../../product-lab.ts";

/** Longer than the gap between two decisions of one incident. */
const INCIDENT_MS = 10_000;

const WhySchema = z.object({
  sentence: z.string().min(1),
  cause: z.object({ kind: z.string() }).nullable(),
  summary: z.object({ cause: z.string(), effect: z.string(), now: z.string().nullable() }),
  later: z
    .object({ atMs: z.number(), sentence: z.string(), cause: z.object({ kind: z.string() }).nullable() })
    .nullable(),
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

/** Polls `quorate why` until the explanation matches. */
async function whyOf(id: number, about: string[], wanted: (why: Why) => boolean): Promise<Why> {
  let last: Why | null = null;
  let output = "";
  const came = await waitUntil(
    async () => {
      const result = await product.quorate(id, "why", ...about, "--json");
      output = result.stdout + result.stderr;
      if (result.code !== 0) return false;
      last = WhySchema.parse(JSON.parse(result.stdout));
      return wanted(last);
    },
    LIMIT_MS,
    500,
  );
  if (!came || last === null)
    throw new Error(`node ${id} does not say so, but: ${summarize(last)}\n${output}`);
  return last;
}

/** Decisions within seconds of each other form one incident, which is explained by its first cause. */
async function untilIncidentIsOver(id: number): Promise<void> {
  for (;;) {
    const { decision, later } = await whyOf(id, [], () => true);
    const leftMs = (later?.atMs ?? decision.wallMs) + INCIDENT_MS - Date.now();
    if (leftMs <= 0) return;
    await sleep(leftMs);
  }
}

/** Formats an explanation on one line, because a test summary shows only an error's first line. */
function summarize(why: Why | null): string {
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

  it("names the killed process and the signal, and loses nothing when the journal is killed", async () => {
    const { master } = await product.converged();
    await untilIncidentIsOver(master);
    await product.shell(master, `kill -9 ${await pidOf(master, "journal")}`);
    await product.shell(master, `kill -9 ${await pidOf(master, "quorum-evaluator")}`);
    // A restart without a failover is reported after the last serious incident, if there was one.
    const answer = await whyOf(master, [], (each) => (each.later ?? each).cause?.kind === "process-killed");
    const why = answer.later ?? answer;
    expect(why.sentence).toContain("quorum-evaluator");
    expect(why.sentence).toContain("SIGKILL");
    const log = await product.quorate(master, "log", "--level", "detail", "-n", "1000");
    expect(log.code).toBe(0);
    // The log includes decisions made while the journal was down.
    for (const text of ["journal (pid", "quorum-evaluator (pid", "Master of term"]) {
      expect(log.stdout).toContain(text);
    }
    expect(log.stdout).not.toContain("DECISIONS_LOST");
  });

  it("distinguishes a cut cable from a silent host on the victim, while the others report that they cannot", async () => {
    const before = await product.converged();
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
    expect(seen.others).toContainEqual({ node: before.master, sentence: null, cause: null });
    expect(seen.rule).toMatch(/master/);
    const own = await whyOf(before.master, [], ({ cause }) => cause?.kind === "no-carrier");
    expect(own.decision).toMatchObject({ node: before.master, service: "quorum-evaluator" });
    const about = await whyOf(other, [`node:${before.master}`], ({ cause }) => cause !== null);
    expect(about.sentence).toContain(`node ${before.master}`);
    await product.lab.heal();
    // After rejoining, the node still explains why it was away.
    await product.converged();
    const later = await whyOf(before.master, [], ({ cause }) => cause?.kind === "no-carrier");
    expect(later.sentence).toBe(own.sentence);
    // The other nodes now get the cause from the host itself.
    const reported = await whyOf(
      other,
      [`node:${before.master}`],
      ({ decision, cause }) => decision.node === before.master && cause?.kind === "no-carrier",
    );
    expect(reported.summary.cause).toContain("vmbr0");
    // A bundle file gives the same explanation without a cluster.
    const file = "/tmp/incident.gz";
    const written = await product.quorate(other, "incident", `node:${before.master}`, "--bundle", file);
    expect(written.stdout).toContain("what 3 of 3 hosts decided");
    const read = await whyOf(
      other,
      [`node:${before.master}`, "--bundle", file, "--run-dir", "/none"],
      () => true,
    );
    // Times are not compared, because the other host's clock offset is measured again each time.
    const { code } = reported.decision;
    expect(read).toMatchObject({ decision: { code }, cause: reported.cause, others: reported.others });
  });

  it("names outside changes to the kernel's ruleset", async () => {
    const { master } = await product.converged();
    await product.shell(master, "nft flush ruleset");
    const why = await whyOf(master, [], ({ cause }) => cause?.kind === "ruleset-flushed");
    expect(why.sentence).toContain("table ip quorate is missing");
  });

  it("names the user, host and command that moved mastership", async () => {
    const { master, slaves } = await product.converged();
    const [id = 0] = slaves;
    await untilIncidentIsOver(master);
    await product.quorate(id, "master", "move", `node-${id}`);
    const why = await whyOf(master, [], ({ cause }) => cause?.kind === "operator");
    expect(why.sentence).toContain(`(root on node-${id}: quorate master move node-${id})`);
  });

  it("reports whether a claimant of the cluster address is a cluster host", async () => {
    const { master } = await product.converged();
    const [vip = ""] = product.lab.record().vips;
    const claim = `ip address add ${vip}/32 dev vip0; arping -q -A -c 3 -I vip0 ${vip}; ip address del ${vip}/32 dev vip0`;
    await product.lab.exec("client", ["sh", "-c", claim]);
    const mac = (await product.lab.exec("client", ["cat", "/sys/class/net/vip0/address"])).stdout.trim();
    const text = `${mac}, which answers for ${vip}, is not a host of this cluster`;
    const output = async () => (await product.quorate(master, "log", "-n", "100")).stdout.includes(text);
    expect(await waitUntil(output, LIMIT_MS, 500)).toBe(true);
  });

  it("works while all of Quorate is stopped, and warns that the journal is not running", async () => {
    const { slaves } = await product.converged();
    const [id = 0] = slaves;
    const supervisor = await pidOf(id, "supervisor");
    await product.shell(id, `kill -STOP ${supervisor}`);
    for (const name of ["journal", "nats-server", "quorum-evaluator", "membership"]) {
      await product.shell(id, `kill -9 ${await pidOf(id, name)}`);
    }
    const result = await product.quorate(id, "why");
    expect(result.code).toBe(0);
    expect(result.stdout).toMatch(/^Cause: [^]*\nNote: .*journal/);
    await product.shell(id, `kill -CONT ${supervisor}`);
    // If the other nodes noticed the outage, the node's own account is under `others`. Otherwise it is the main one.
    const ownSide = ({ sentence, cause, later, others }: Why) =>
      [later, { sentence, cause }, ...others].find((side) => side?.cause?.kind === "process-killed")
        ?.sentence;
    const why = await whyOf(id, [], (reported) => ownSide(reported) !== undefined);
    expect(ownSide(why)).toContain("quorum-evaluator");
  });
}
