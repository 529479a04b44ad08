/** Makes sure that the keys of a node that has left open nothing, and says what is left to the user. */
import { haveOwnKeys, type NodeId } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import {
  type ChangePlan,
  type HostSet,
  type HostShell,
  ROTATE_KEYS_SCRIPT,
  scriptError,
} from "@quorate/provision";
import { z } from "zod";
import {
  CERTIFICATE_OUTCOMES,
  CERTIFICATE_STATES,
  type CertificateState,
} from "../cluster/certificate-state.ts";

const SETTLE_LIMIT_MS = 60_000;
const POLL_MS = 300;

const KeysSchema = z.object({
  keys: z.array(z.object({ node: z.int(), answers: z.boolean() })),
  certificate: z.enum(CERTIFICATE_STATES),
});

/** Waits until the `members` have replaced the certificate that the node `left` had, if they can. */
export async function untilReplaced(
  shell: HostShell,
  left: NodeId,
  members: readonly NodeId[],
): Promise<CertificateState> {
  let state: CertificateState = "pending";
  const isSettled = async () => {
    const reply = await shell.run("quorate keys --json");
    if (reply.code !== 0) return false;
    const { keys, certificate } = KeysSchema.parse(JSON.parse(reply.stdout));
    const isComplete = keys.every(
      ({ node, answers }) => node !== left && (answers || !members.includes(node)),
    );
    state = certificate === "current" && !isComplete ? "pending" : certificate;
    return state !== "pending";
  };
  await poll(isSettled, { everyMs: POLL_MS, limitMs: SETTLE_LIMIT_MS });
  return state;
}

/** Gives each host its own key if they had a common one. `known` is what an earlier wait has found. */
export async function revokeKeys(
  left: NodeId,
  { cluster, actor }: ChangePlan,
  { set, progress, known }: { set: HostSet; progress: (text: string) => void; known: CertificateState },
): Promise<{ certificate: CertificateState; text: string }> {
  let certificate = known;
  if (cluster !== null && actor !== null && !haveOwnKeys(cluster.config.nodes)) {
    progress("Giving each host its own key…");
    const shell = set.shell(actor.host);
    const reply = await shell.run(ROTATE_KEYS_SCRIPT);
    if (reply.code !== 0) {
      const { message } = scriptError(actor.host, "give each host its own key", reply);
      const text = `The old keys of the node are still valid. ${message}\n  Then: quorate keys rotate`;
      return { certificate: "common", text };
    }
    certificate = await untilReplaced(shell, left, actor.view);
  }
  const refused = certificate === "current" ? "The other hosts no longer accept the node's keys.\n" : "";
  return { certificate, text: refused + CERTIFICATE_OUTCOMES[certificate] };
}
