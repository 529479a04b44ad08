/**
 * What a step types on its host. Each holds the host's lock and looks again at what it relies on: an earlier try whose
 * connection broke may still be at work, and so may somebody else.
 */
import type { NodeId } from "@quorate/contracts";
import { encodeText } from "@quorate/corosync-conf";
import { KEYS_DIGEST, SHELL_START, shellVariables, shellWord } from "./shell-words.ts";

/** What went wrong, for people, on a line of its own; the first such line counts. */
export const FAILURE_MARK = "quorate-setup-failed: ";

export const LOCK = `fail() { printf '${FAILURE_MARK}%s\\n' "$1" >&2; exit 1; }
exec 9> /run/lock/quorate-setup.lock || fail "cannot write below /run/lock"
flock -w 120 9 || fail "another set-up has been at work on this host for two minutes"
`;

/** Once it has run, a node may have voted: nothing here may make it forget that. */
const NEVER_RAN = `for file in membership.state journal.sqlite log; do
  [ ! -e "/var/lib/quorate/$file" ] || fail "this node has been started meanwhile"
done
systemctl --quiet is-active quorate && fail "Quorate runs here meanwhile"
`;

export interface SecretFile {
  name: string;
  content: Uint8Array;
  mode: number;
}

interface Preparation {
  node: NodeId;
  document: string;
  keys: readonly SecretFile[];
  service: string | null;
}

/** The host makes its own key, unless it has one as this node. The private half stays there. */
export function ownKeyScript(node: NodeId): string {
  return `${SHELL_START}${LOCK}${shellVariables({ node })}
said=$(quorate keys make --node-id "$node" 2>&1) || fail "$(echo "$said" | tr '\\n' ' ')"
`;
}

/** Keys are in the script, which travels over standard input: never in an argument, or in a file that others read. */
export function prepareScript(preparation: Preparation): string {
  return `${preparationStart(preparation)}
said=$(quorate init --node-id "$node" 2>&1) || fail "quorate init: $said"
`;
}

/**
 * For a node that has lost its state. It may have voted: with the document alone it has no vote, until a master that was
 * elected without it gives it one.
 */
export function reviveScript(preparation: Preparation): string {
  return `${preparationStart(preparation)}
mkdir -p /var/lib/quorate/config && cd /var/lib/quorate/config && cp /etc/quorate/cluster.conf .running.new &&
  sync .running.new && mv -f .running.new running.conf || fail "cannot write below /var/lib/quorate"
`;
}

/** Each whole or not at all, in the folder where the script is. A power cut may else leave a name with nothing in it. */
export function savedFiles(files: readonly SecretFile[]): string {
  const saved = files.map(
    ({ name, content, mode }) =>
      `save ${shellWord(name)} ${mode.toString(8)} <<'END'\n${Buffer.from(content).toString("base64")}\nEND\n`,
  );
  return `umask 077
save() {
  base64 -d > ".$1.new" && chmod "$2" ".$1.new" && sync ".$1.new" && mv -f ".$1.new" "$1" ||
    fail "cannot write /etc/quorate/$1"
}
${saved.join("")}`;
}

function preparationStart({ node, document, keys, service }: Preparation): string {
  const files = [
    ...keys,
    { name: "cluster.conf", content: encodeText(document), mode: 0o644 },
    { name: "node.env", content: Buffer.from(`QUORATE_NODE_ID=${node}\n`), mode: 0o644 },
  ];
  return `${SHELL_START}${LOCK}${NEVER_RAN}${shellVariables({ node, service: service ?? "" })}
umask 077
mkdir -p /etc/quorate && cd /etc/quorate || fail "cannot make /etc/quorate"
if [ -e cluster.conf ] && [ ! -e cluster.conf.before-up ]; then cp -p cluster.conf cluster.conf.before-up; fi
${savedFiles(files)}
rm -rf /var/lib/quorate || fail "cannot empty /var/lib/quorate"
[ -z "$service" ] || systemctl --quiet disable "$service" || fail "cannot disable $service"
`;
}

/** `keys`: those that the others have; another set-up may have changed them. */
export function startScript(keys: string): string {
  return `${SHELL_START}${LOCK}${shellVariables({ keys })}
cd /etc/quorate || fail "/etc/quorate is gone"
[ "$(${KEYS_DIGEST})" = "$keys" ] ||
  fail "somebody else has changed the keys of this host meanwhile"
said=$(systemctl daemon-reload 2>&1) || fail "$said"
if grep -Eq '^[[:space:]]*machines[[:space:]:]*[{]' cluster.conf; then
  said=$(systemctl enable quorate-gates 2>&1) || fail "$said"
fi
said=$(systemctl enable --now quorate 2>&1) || fail "$said"
`;
}
