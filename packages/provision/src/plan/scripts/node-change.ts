/** The shell scripts that a change of the node list runs on the hosts. */
import type { NodeId } from "@quorate/contracts";
import { encodeText } from "@quorate/corosync-conf";
import { SHELL_START, shellVariables, shellWord } from "./shell.ts";
import { LOCK, savedFiles, type SecretFile } from "./steps.ts";

/**
 * A script exits with this code when its precondition no longer holds. The caller must then inspect the hosts again.
 */
export const CHANGED_MEANWHILE = 75;

interface Application {
  kind: "list" | "unlist" | "vote";
  node: NodeId;
  base: string;
  document: string;
}

/**
 * Applies a config revision that was derived from `base`. It retries for a while, because the change is refused until a
 * node is fenced or an earlier change has finished.
 */
export function applyScript({ kind, node, base, document }: Application): string {
  // The file name appears in the reason that is recorded for the new revision.
  const file = `${{ list: "add", unlist: "remove", vote: "vote-of" }[kind]}-node-${node}.conf`;
  return `${SHELL_START}${LOCK}${shellVariables({ base, file })}
folder=$(mktemp -d) || fail "cannot write below /tmp"
trap 'rm -rf "$folder"' EXIT
cd "$folder" && base64 -d > "$file" <<'END'
${Buffer.from(encodeText(document)).toString("base64")}
END
tries=0
while :; do
  now=$(sha256sum /var/lib/quorate/config/running.conf | cut -c1-64)
  [ "$now" = "$base" ] || exit ${CHANGED_MEANWHILE}
  said=$(quorate config apply "$file" 2>&1) && exit 0
  tries=$((tries + 1))
  [ "$tries" -lt 40 ] || fail "$(echo "$said" | tr '\\n' ' ')"
  sleep 0.3
done
`;
}

/** Runs on a host of the cluster, and accepts the new key of a node that has lost its old one. */
export function acceptKeyScript({ node, key }: { node: NodeId; key: string }): string {
  return `${SHELL_START}${LOCK}${shellVariables({ node, key })}
said=$(quorate keys accept "$node" "$key" 2>&1) || fail "$(echo "$said" | tr '\\n' ' ')"
`;
}

/** Runs `quorate keys rotate` on a host of the cluster. Each host gets a new key, or goes back to the common one. */
export function rotateKeysScript({
  common = false,
  without = [],
}: {
  common?: boolean;
  without?: readonly NodeId[];
}): string {
  const more = [...(common ? ["--common"] : []), ...without.map((node) => `--without ${node}`)].join(" ");
  return `${SHELL_START}${LOCK}
said=$(quorate keys rotate --yes --json ${more} 2>&1) || fail "$(echo "$said" | tr '\\n' ' ')"
`;
}

/** Stops the node. Its VMs are moved away first, and a master hands over. */
export const STOP_SCRIPT = `${SHELL_START}${LOCK}
said=$(systemctl disable --now quorate 2>&1) || fail "$said"
`;

export const START_SCRIPT = `${SHELL_START}${LOCK}
said=$(systemctl enable --now quorate 2>&1) || fail "$said"
`;

/** Reinitialises a surviving host for a recovered cluster. All its promises to the old cluster become void. */
export function recoverScript({ node, document }: { node: NodeId; document: string }): string {
  const files = [{ name: "cluster.conf", content: encodeText(document), mode: 0o644 }];
  return `${SHELL_START}${LOCK}${shellVariables({ node })}
systemctl --quiet is-active quorate && fail "Quorate runs there again"
cd /etc/quorate || fail "there is no /etc/quorate"
${savedFiles(files)}
said=$(quorate init --force --node-id "$node" 2>&1) || fail "quorate init: $said"
`;
}

/** Deletes the state and keys that would let the host act or vote as a node if it ever started again. */
export const CLEAR_SCRIPT = `${SHELL_START}${LOCK}
systemctl --quiet is-active quorate && fail "Quorate runs there again"
# Without a configuration this unit would fail at every boot.
systemctl --quiet disable quorate-gates 2> /dev/null
rm -rf /var/lib/quorate /etc/quorate || fail "cannot remove /var/lib/quorate and /etc/quorate"
`;

/** Installs the cluster's keys. A running node is stopped, because it cannot talk to the others with its old keys. */
export function rekeyScript(keys: readonly SecretFile[]): string {
  return `${SHELL_START}${LOCK}cd /etc/quorate || fail "there is no /etc/quorate"
${savedFiles(keys)}
systemctl --quiet is-active quorate || exit 0
said=$(systemctl stop quorate 2>&1) || fail "$said"
`;
}

const KEY_FILES = ["authkey", "route-password", "cluster.key", "ca.crt", "cluster.crt"];

/** Prints the cluster's keys so that they can be copied to another host. They only ever travel inside ssh. */
export function readKeysScript(mark: string): string {
  return `${SHELL_START}cd /etc/quorate || exit 1
for name in ${KEY_FILES.map(shellWord).join(" ")}; do
  printf '\\n${mark} %s %s\\n' "$name" "$(stat -c %a "$name")" && base64 "$name" || exit 1
done
`;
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
