/**
 * Lets replication-guest.ts compare and repair copies with the real code. A TCP connection with one line of JSON each way
 * stands in for the bus, and also takes the test's orders.
 */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { createInterface } from "node:readline";
import { type CopyQuestion, type CopyReport, QuorateError } from "@quorate/contracts";
import type { Drbd } from "@quorate/host";
import type { LocalCopies } from "../../src/vm/replication/local-copies.ts";
import { ComparisonRun, type CopyPair } from "../../src/vm/verification/comparison.ts";
import { CopyReader } from "../../src/vm/verification/copy-reader.ts";
import { overwriteBlocks } from "../../src/vm/verification/overwrite.ts";

const PORT = 17_399;

type Order = CopyQuestion | { kind: "compare" } | { kind: "repair"; directory: string };

interface Guest {
  readonly drbd: Drbd;
  readonly copies: LocalCopies;
  readonly peerAddress: string;
  peer(): CopyReport | undefined;
}

export function serveVerification({ drbd, copies, peerAddress, peer }: Guest): void {
  const mibPerS = () => 50;
  const reader = new CopyReader(drbd, mibPerS);
  const idOf = () => copies.reports[0]?.replication ?? "";
  const pair: CopyPair = {
    isComparable: () =>
      [copies.reports[0], peer()].every(
        (each) => each?.state === "current" && each.connection === "connected",
      ),
    askOwn: (question) => reader.answer(idOf(), question),
    async askOther(question) {
      const socket = connect(PORT, peerAddress);
      socket.write(`${JSON.stringify(question)}\n`);
      const [line] = (await once(createInterface({ input: socket }), "line")) as [string];
      const answer = JSON.parse(line) as string[] | { failure: string };
      if (Array.isArray(answer)) return answer;
      throw new QuorateError("TOOL_FAILED", answer.failure, "See the other host.");
    },
  };
  const obey = async (order: Order) => {
    const id = idOf();
    if (order.kind !== "compare" && order.kind !== "repair") return reader.answer(id, order);
    const { signal } = new AbortController();
    const run = new ComparisonRun(pair, signal);
    const volumes = await drbd.data.volumes(id);
    if (order.kind === "compare") return run.compare(volumes);
    const options = {
      ...{ id, drbd, pair, signal, mibPerS, directory: order.directory, targets: ["vda", "vdb"] },
      untilReady: () => run.untilComparable().then(() => peer()?.stamp ?? ""),
      exclusively: (work: () => Promise<void>) => copies.exclusively(id, work),
    };
    return run.compare(volumes, (blocks) => overwriteBlocks(options, blocks));
  };
  createServer((socket) => {
    createInterface({ input: socket }).once("line", (line) => {
      void obey(JSON.parse(line) as Order)
        .catch((error: unknown) => ({ failure: String(error) }))
        .then((answer) => socket.end(`${JSON.stringify(answer)}\n`));
    });
  })
    .listen(PORT)
    .unref();
}
