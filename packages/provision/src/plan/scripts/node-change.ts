/** The shell scripts that a change of the node list runs on the hosts. */
import type { NodeId } from "@quorate/contracts";
import { revisionBytes } from "@quorate/contracts/revision-text";
import { common, nodeChange } from "../../scripts/index.embedded.ts";
import { lockedScript, shellScript } from "./shell.ts";
import { fileArguments, type SecretFile } from "./steps.ts";

type Application = ({ kind: "list" | "unlist" | "vote"; node: NodeId } | { kind: "rings" }) & {
  base: string;
  document: string;
};

/**
 * Applies a config revision that was derived from `base`. It retries for a while, because the change is refused until a
 * node is fenced or an earlier change has finished.
 */
export function applyScript(step: Application): string {
  const { base, document } = step;
  // The file name appears in the reason that is recorded for the new revision.
  const file =
    step.kind === "rings"
      ? "rings.conf"
      : `${{ list: "add", unlist: "remove", vote: "vote-of" }[step.kind]}-node-${step.node}.conf`;
  const revision = revisionBytes(document).toString("base64");
  return lockedScript([nodeChange.applyRevision], { base, file, revision });
}

/** Runs on a host of the cluster, and accepts the new key of a node that has lost its old one. */
export function acceptKeyScript({ node, key }: { node: NodeId; key: string }): string {
  return lockedScript([nodeChange.acceptKey], { node, key });
}

/** Runs `quorate keys rotate` on a host of the cluster, which gives each host a new key. */
export const ROTATE_KEYS_SCRIPT = lockedScript([nodeChange.rotateKeys]);

/** Stops the node. Its VMs are moved away first, and a master hands over. */
export const STOP_SCRIPT = lockedScript([nodeChange.stop]);

export const START_SCRIPT = lockedScript([nodeChange.start]);

/** Reinitialises a surviving host for a recovered cluster. All its promises to the old cluster become void. */
export function recoverScript({ node, document }: { node: NodeId; document: string }): string {
  const files = [{ name: "cluster.conf", content: revisionBytes(document), mode: 0o640 }];
  return lockedScript([common.saveFiles, nodeChange.recover], { node }, fileArguments(files));
}

/** Deletes the state and keys that would let the host act or vote as a node if it ever started again. */
export const CLEAR_SCRIPT = lockedScript([nodeChange.clear]);

/** Installs the cluster's keys. A running node is stopped, because it cannot talk to the others with its old keys. */
export function rekeyScript(keys: readonly SecretFile[]): string {
  return lockedScript([common.saveFiles, nodeChange.rekey], {}, fileArguments(keys));
}

const KEY_FILES = ["authkey", "route-password", "cluster.key", "ca.crt", "cluster.crt"];

/** Prints the cluster's keys so that they can be copied to another host. They only ever travel inside ssh. */
export function readKeysScript(mark: string): string {
  return shellScript([nodeChange.readKeys], { mark }, KEY_FILES);
}

/** Parses the output of `readKeysScript`. Returns null if a key file is missing. */
export function readKeys(output: string, mark: string): SecretFile[] | null {
  const files = output
    .split(`\n${mark} `)
    .slice(1)
    .flatMap((piece): SecretFile[] => {
      const [, name, mode, content] = /^(\S+) (\d+)\n([^]+)$/.exec(piece) ?? [];
      if (name === undefined || mode === undefined || content === undefined) return [];
      return [{ name, mode: Number.parseInt(mode, 8), content: Buffer.from(content, "base64") }];
    });
  return files.length === KEY_FILES.length ? files : null;
}
