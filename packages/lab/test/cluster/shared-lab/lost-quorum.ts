/** Follows the manual's "A lost quorum" on hosts whose kernels and run directories outlive the state directory. */
import { expect, it } from "vitest";
import { VIP } from "../../../src/index.ts";
import type { ProductLab, ProductStatus } from "../../product-lab.ts";

/**
 * The lab restarts a stopped node at once. To keep it down, this makes its key readable by others, so that it refuses
 * to start.
 */
const STOP = [
  "set -e",
  "chmod go+r /etc/quorate/keys/authkey",
  "kill $(cut -d' ' -f1 /run/quorate/pids/supervisor.pid)",
  "while ls /run/quorate/pids | grep -q .; do sleep 0.1; done",
].join("\n");

const INIT = "quorate init --force --keys-dir /etc/quorate/keys --node-id";

/** Writes the running configuration with a higher version and without the lost node. */
const newRevision = (gone: number) => `
  perl -0pe 's/node \\{[^}]*nodeid: ${gone}\\n[^}]*\\}//; s/(config_version: )(\\d+)/$1 . ($2 + 1)/e' \\
    /var/lib/quorate/config/running.conf > /etc/quorate/cluster.conf`;

/** This test removes one host permanently, so it must run last. */
export function describeLostQuorum(bed: () => ProductLab): void {
  it("after a manual re-initialization, the remaining hosts serve the address again in a new term", async () => {
    const product = bed();
    const { master, slaves } = await product.converged();
    const [gone = 0, other = 0] = slaves;
    const left = [master, other];
    // Both hosts become master and hand over, which each records outside the state directory.
    for (const next of [other, master, other]) {
      expect((await product.quorate(next, "master", "move", String(next))).code).toBe(0);
      await product.converged();
    }
    const before = await product.converged();
    const refused = expect.stringContaining("Another process uses /var/lib/quorate");
    expect(await product.quorate(master, ...INIT.split(" ").slice(1), String(master))).toMatchObject({
      code: 1,
      stderr: refused,
    });
    await product.lab.kill(gone);
    for (const id of left) await product.shell(id, STOP);
    await Promise.all(left.map((id) => product.shell(id, `${newRevision(gone)}\n${INIT} ${id}`)));
    await Promise.all(left.map((id) => product.shell(id, "chmod go= /etc/quorate/keys/authkey")));
    const back = await product.until(master, ({ leader }) => leader !== null);
    await product.serves(back.leader ?? 0, VIP);
    for (const id of left) {
      // The new master writes a config revision for its own term, and the other node fetches it a moment later.
      const isHealthy = ({ quorate, degraded }: ProductStatus) => quorate === "yes" && degraded.length === 0;
      expect((await product.until(id, isHealthy)).term).toBeGreaterThan(before.term);
    }
  });
}
