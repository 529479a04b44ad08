/**
 * Runs the core for replicated disks and its real shell on a host with DRBD, without the rest of Quorate. The test that
 * starts it (packages/lab/test/storage/replicated-pair.ts) is its quorum and its VM core, by lines of JSON.
 */
import { createInterface } from "node:readline";
import type { CopyReport, Replication } from "@quorate/contracts";
import { accessTo, type DiskUse } from "@quorate/core-vm";
import { createRealDrbd } from "@quorate/host";
import { monotonicUs } from "@quorate/runtime";
import { LocalCopies } from "../../src/vm/replication/local-copies.ts";
import { type EncryptionView, serveEncryption } from "./encryption-guest.ts";
import { serveVerification } from "./verification-guest.ts";

interface View extends EncryptionView {
  readonly record: Replication;
  readonly use: DiskUse;
  readonly peer: CopyReport[];
  /** The answer to the last commit. A failure means that there is no quorum. */
  readonly commit?: "stored" | "conflict" | "failed";
  readonly resyncMibPerS?: number;
  /** Extends this host's first volume to its recorded size. With `resize`, DRBD then uses the new space. */
  readonly grow?: "extend" | "resize";
}

const [node, peerNode, tokenMs] = process.argv.slice(2, 5).map(Number) as [number, number, number];
const [ownAddress = "", peerAddress = ""] = process.argv.slice(5);
const replications = new Map<string, Replication>();
const send = (message: object) => process.stdout.write(`${JSON.stringify(message)}\n`);
let view: View | undefined;
let answer: ((outcome: View["commit"]) => void) | undefined;

const drbd = createRealDrbd({ nowUs: monotonicUs }, "/var/lib/quorate", () =>
  copies.input({ kind: "changed" }),
);
const copies: LocalCopies = new LocalCopies({
  node,
  resources: drbd.resources,
  records: {
    replications,
    async commitReplication(commit) {
      const outcome = await new Promise((resolve) => {
        answer = resolve;
        send({ commit });
      });
      if (outcome === "failed") throw new Error("There is no quorum.");
      return outcome === "stored";
    },
  },
  tokenUs: () => tokenMs * 1000,
  resyncMibPerS: () => view?.resyncMibPerS ?? 50,
  addressOf: (wanted) => (wanted === node ? ownAddress : peerAddress),
  useOf: () => view?.use ?? null,
  peers: () => [{ node: peerNode, copies: view?.peer, goesDown: false }],
  beforeConnect: (record) => encryption.beforeConnect(record),
  onReason: ({ message }) => send({ log: message }),
});

const { encryption, follow } = serveEncryption({
  node,
  peerNode,
  ownAddress,
  peerAddress,
  drbd,
  copies,
  replications,
  send,
});
serveVerification({ drbd, copies, peerAddress, peer: () => view?.peer[0] });

let sent = "";
void copies.until(
  (state) => {
    const status = { reports: copies.reports, access: accessTo(state, view?.record.id ?? "") };
    if (JSON.stringify(status) !== sent) send(status);
    sent = JSON.stringify(status);
    return null;
  },
  2 ** 31 - 1,
);

async function grow({ record: { id, disks }, grow: step }: View): Promise<void> {
  const sizeBytes = disks[0]?.sizeBytes ?? 0;
  await drbd.resources.extend(id, 0, sizeBytes);
  if (step === "resize") await drbd.resources.resize(id, 0, sizeBytes, false);
}

for await (const line of createInterface({ input: process.stdin })) {
  view = JSON.parse(line) as View;
  replications.set(view.record.id, view.record);
  follow(view);
  copies.followRecords();
  if (view.commit !== undefined) answer?.(view.commit);
  if (view.grow !== undefined)
    void grow(view).then(
      () => send({ grown: "done" }),
      (error: unknown) => send({ grown: String(error) }),
    );
}
// The end of the input stands for the host's shutdown.
encryption.close();
copies.close();
await copies.prepareShutdown(async () => true);
