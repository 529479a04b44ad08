// This is the only real failover in `npm test`. It matches `npm start -- --drill --vms 1`.
import { expect, test } from "vitest";
import { drillSucceeded, runDrill } from "../../src/drill/drill.ts";
import { DEFAULT_TOPOLOGY } from "../../src/index.ts";
import { ProductLab } from "../product-lab.ts";

// The guests' kernel is Debian's for x86-64.
const guests = process.arch === "x64" ? 1 : 0;

test("the address and the VM fail over when the master loses its power", {
  timeout: 300_000,
}, async (context) => {
  const product = await ProductLab.up("smoke", { ...DEFAULT_TOPOLOGY, guests });
  context.onTestFinished(async ({ task }) => {
    if (task.result?.state === "fail") process.stderr.write(`${product.logTails()}\n`);
    await product.down();
  });
  const { master } = await product.converged();
  await product.until(master, ({ guarantees }) =>
    guarantees.some(({ name, inForce }) => name === "extension thread" && inForce),
  );
  const timeline: string[] = [];
  const result = await runDrill(product.lab, (line) => timeline.push(line));
  expect(drillSucceeded(result), timeline.join("\n")).toBe(true);
  if (guests === 0) return;
  expect(result.vm_answer_ms).toBeGreaterThan(0);
  expect(result.relocate_after_ms).toBe(DEFAULT_TOPOLOGY.relocateAfterMs);
});
