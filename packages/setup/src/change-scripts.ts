/** What a change of the nodes types on its hosts. */
import type { NodeId } from "@quorate/contracts";
import { encodeText } from "@quorate/corosync-conf";
import { SHELL_START, shellVariables, shellWord } from "./shell-words.ts";
import { LOCK, savedFiles, type SecretFile } from "./step-scripts.ts";

/** A script ends with it when what it relies on has changed meanwhile: look again. */
export const CHANGED_MEANWHILE = 75;

interface Application {
  kind: "list" | "unlist" | "vote";
  node: NodeId;
  base: string;
  document: string;
}

/**
 * Applies a document that was made from `base`. Where it is refused for now, because a node is not fenced yet or an earlier
 * change is under way, it is tried again for a while.
 */
export function applyScript({ kind, node, base, document }: Application): string {
  // Its name stands in the reason of the new version.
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

/** Typed on a host of the cluster, for a node that has lost the key by which it was known. */
export function acceptKeyScript({ node, key }: { node: NodeId; key: string }): string {
  return `${SHELL_START}${LOCK}${shellVariables({ node, key })}
said=$(quorate keys accept "$node" "$key" 2>&1) || fail "$(echo "$said" | tr '\\n' ' ')"
`;
}

/** The same command on a host of the cluster: a new key for each, or back to the common one. */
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

/** Its machines leave first, and a master hands over. */
export const STOP_SCRIPT = `${SHELL_START}${LOCK}
said=$(systemctl disable --now quorate 2>&1) || fail "$said"
`;

export const START_SCRIPT = `${SHELL_START}${LOCK}
said=$(systemctl enable --now quorate 2>&1) || fail "$said"
`;

/** For a cluster that is made anew of the hosts that are left: everything that was promised to the old one is void. */
export function recoverScript({ node, document }: { node: NodeId; document: string }): string {
  const files = [{ name: "cluster.conf", content: encodeText(document), mode: 0o644 }];
  return `${SHELL_START}${LOCK}${shellVariables({ node })}
systemctl --quiet is-active quorate && fail "Quorate runs there again"
cd /etc/quorate || fail "there is no /etc/quorate"
${savedFiles(files)}
said=$(quorate init --force --node-id "$node" 2>&1) || fail "quorate init: $said"
`;
}

/** What would let it speak or vote as a node of the cluster, should it ever start again. */
export const CLEAR_SCRIPT = `${SHELL_START}${LOCK}
systemctl --quiet is-active quorate && fail "Quorate runs there again"
# Without a configuration this unit would fail at every boot.
systemctl --quiet disable quorate-gates 2> /dev/null
rm -rf /var/lib/quorate /etc/quorate || fail "cannot remove /var/lib/quorate and /etc/quorate"
`;

/** What runs there has been deaf with what it had: it begins anew. */
export function rekeyScript(keys: readonly SecretFile[]): string {
  return `${SHELL_START}${LOCK}cd /etc/quorate || fail "there is no /etc/quorate"
${savedFiles(keys)}
systemctl --quiet is-active quorate || exit 0
said=$(systemctl stop quorate 2>&1) || fail "$said"
`;
}

const KEY_FILES = ["authkey", "route-password", "cluster.key", "ca.crt", "cluster.crt"];

/** Prints the keys of the cluster, for a host that is to have them. They travel inside of ssh alone. */
export function readKeysScript(mark: string): string {
  return `${SHELL_START}cd /etc/quorate || exit 1
for name in ${KEY_FILES.map(shellWord).join(" ")}; do
  printf '\\n${mark} %s %s\\n' "$name" "$(stat -c %a "$name")" && base64 "$name" || exit 1
done
`;
}

/** Null: not all of them are there. */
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
