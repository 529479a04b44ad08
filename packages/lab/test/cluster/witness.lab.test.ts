import { once } from "node:events";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { killGroup } from "../../src/command.ts";
import type { LabPlan } from "../../src/plan.ts";
import { DEFAULT_TOPOLOGY, VIP } from "../../src/index.ts";
import { watchVote } from "../support/browser.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";

const HOSTS = [2, 4] as const;
const WITNESS = 8;
const STATE = "/var/lib/quorate/witness";

let product: ProductLab;

/** Uses two of the file's three hosts as nodes. The third runs only the witness. */
function twoHosts(plan: LabPlan): LabPlan {
  const hosts = plan.hosts.map((host) => {
    if (host.id !== WITNESS) {
      const configuration = host.program.configuration
        .replace(/\tnode \{[^}]*nodeid: 8[^}]*\}\n/, "")
        .replace("expected_votes: 3", "expected_votes: 2");
      return { ...host, program: { ...host.program, configuration } };
    }
    const run = [...plan.quorate, "witness", "run", "--state-dir", STATE];
    return { ...host, program: { ...host.program, prepare: [], run } };
  });
  return { ...plan, hosts };
}

const leaderOf = async (id: number, wanted: (votes: number) => boolean) => {
  const { leader } = await product.until(
    id,
    (status) => status.leader !== null && status.votes !== null && wanted(status.votes.present),
  );
  return leader ?? 0;
};

/** Starts an invitation. Returns the command to run on the witness's computer, and the invitation's exit code. */
async function invited(): Promise<{ line: string; ended: Promise<number> }> {
  const inviting = product.lab.spawn(HOSTS[0], ["quorate", "invite", "--witness"]);
  const ended = once(inviting, "exit").then(([code]) => Number(code));
  let output = "";
  const line = await new Promise<string>((resolve, reject) => {
    const timer = setTimeout(() => {
      killGroup(inviting.pid);
      reject(new Error(`no invitation came: ${output}`));
    }, LIMIT_MS);
    inviting.stderr?.on("data", (chunk: Buffer) => {
      output += chunk.toString();
      const found = /quorate (witness join \S+)/.exec(output)?.[1];
      if (found === undefined) return;
      clearTimeout(timer);
      resolve(found);
    });
  });
  return { line, ended };
}

describe("two hosts and a witness", { timeout: 4 * LIMIT_MS }, () => {
  beforeAll(async () => {
    const topology = { ...DEFAULT_TOPOLOGY, transport: "udpu" } as const;
    product = await ProductLab.up("witness", topology, twoHosts);
  }, 2 * LIMIT_MS);
  afterAll(() => product?.down());

  it("gains the third vote from one command on the witness", async () => {
    await leaderOf(HOSTS[0], (votes) => votes === 2);
    const refused = await product.quorate(HOSTS[0], "invite", "--witness");
    expect(refused).toMatchObject({ code: 107, stderr: expect.stringContaining("quorate keys rotate") });
    expect((await product.quorate(HOSTS[0], "keys", "rotate", "--yes")).code).toBe(0);
    const { line, ended } = await invited();
    const joined = await product.quorate(WITNESS, ...line.split(" "), "--state-dir", STATE);
    expect(joined).toMatchObject({ code: 0, stdout: expect.stringContaining("3 votes in all, 2 needed") });
    expect(await ended).toBe(0);
  });

  it("survives the death of the master's host", async () => {
    const observer = await product.observer();
    const window = observer.observe();
    const master = await leaderOf(HOSTS[0], (votes) => votes === 3);
    const other = HOSTS.find((id) => id !== master) ?? 0;
    // The witness votes only for a node with the newest configuration, so the surviving node must have it.
    const { configuration } = await product.until(master, (status) => status.configuration.committed);
    await product.until(other, (status) => status.configuration.digest === configuration.digest);
    await product.lab.kill(master);
    await product.serves(other, VIP);
    await product.lab.start(master);
    await leaderOf(master, (votes) => votes === 3);
    const { dualMs } = window.report();
    window.close();
    expect(dualMs).toBe(0);
  });

  it("continues without the witness, and regains its vote when it returns", async () => {
    const master = await leaderOf(HOSTS[0], (votes) => votes === 3);
    await watchVote(product.lab, HOSTS[1], "witness", async () => {
      await product.lab.kill(WITNESS);
    });
    expect(await leaderOf(HOSTS[0], (votes) => votes === 2)).toBe(master);
    // This change is committed while the witness is away. It lowers the slave's priority, because a master would hand
    // over if its own were lowered.
    const slave = HOSTS.find((id) => id !== master);
    const prio = await product.quorate(HOSTS[0], "node", "prio", String(slave), "7");
    expect(prio.code).toBe(0);
    await product.lab.start(WITNESS);
    expect(await leaderOf(HOSTS[0], (votes) => votes === 3)).toBe(master);
  });

  it("returns to two votes when the witness is removed", async () => {
    expect((await product.quorate(HOSTS[0], "witness", "remove")).code).toBe(0);
    const { votes } = await product.until(HOSTS[1], (status) => status.votes?.total === 2);
    expect(votes).toEqual({ total: 2, quorum: 2, present: 2 });
  });
});
