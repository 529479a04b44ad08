/** The encryption of replication-guest.ts. The test passes the two hosts' requests on, as the bus would. */
import {
  type EncryptionAnswer,
  type EncryptionRequest,
  type NodeConfig,
  QuorateError,
  type Replication,
} from "@quorate/contracts";
import type { Drbd } from "@quorate/host";
import { Encryption } from "../../src/vm/replication/encryption.ts";
import type { LocalCopies } from "../../src/vm/replication/local-copies.ts";
import { isClearReplicationAsked } from "../../src/vm/upgrade/clear-replication.ts";

const ASK_TIMEOUT_MS = 10_000;
const STATUS_MS = 200;

export interface EncryptionView {
  readonly encryption?: { isOn: boolean; isPeerOlder: boolean; hostKey?: string; removed?: number };
  readonly fromPeer?: { number: number; request?: EncryptionRequest; answer?: EncryptionAnswer };
}

interface Guest {
  readonly node: number;
  readonly peerNode: number;
  readonly ownAddress: string;
  readonly peerAddress: string;
  readonly drbd: Drbd;
  readonly copies: LocalCopies;
  readonly replications: ReadonlyMap<string, Replication>;
  readonly send: (message: object) => void;
}

export function serveEncryption({
  node,
  peerNode,
  ownAddress,
  peerAddress,
  drbd,
  copies,
  replications,
  send,
}: Guest) {
  const waiting = new Map<number, (answer: EncryptionAnswer) => void>();
  let settings: EncryptionView["encryption"];
  let [asked, sent] = [Date.now(), ""];
  const listed = (id: number, address: string) =>
    ({ id, addresses: [address], keys: [settings?.hostKey ?? "first"] }) as NodeConfig;
  const encryption = new Encryption({
    node,
    drbd,
    nodes: () =>
      [listed(node, ownAddress), listed(peerNode, peerAddress)].filter(({ id }) => id !== settings?.removed),
    records: () => replications.values(),
    copies: () => copies.state,
    isOn: () => settings?.isOn === true && !isClearReplicationAsked("/run/quorate"),
    isOlder: () => settings?.isPeerOlder === true,
    ask: (_peer, request) =>
      new Promise((resolve, reject) => {
        waiting.set(++asked, resolve);
        setTimeout(
          reject,
          ASK_TIMEOUT_MS,
          new QuorateError("REQUEST_TIMEOUT", "No answer.", "Wait."),
        ).unref();
        send({ toPeer: { number: asked, request } });
      }),
    onReason: ({ message }) => send({ log: message }),
  });
  setInterval(() => {
    const { problems } = encryption;
    if (JSON.stringify(problems) !== sent) send({ problems });
    sent = JSON.stringify(problems);
  }, STATUS_MS).unref();
  const follow = (view: EncryptionView) => {
    const isChanged = JSON.stringify(settings) !== JSON.stringify(view.encryption);
    settings = view.encryption;
    if (isChanged) encryption.start();
    const { number = 0, request, answer } = view.fromPeer ?? {};
    if (answer !== undefined) waiting.get(number)?.(answer);
    if (request !== undefined)
      encryption.answer(request).then(
        (own) => send({ toPeer: { number, answer: own } }),
        (error: unknown) => send({ log: String(error) }),
      );
  };
  return { encryption, follow };
}
