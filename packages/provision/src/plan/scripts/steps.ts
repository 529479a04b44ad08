/**
 * The shell script of each setup step. Each script takes the host's lock and checks its preconditions again, because an
 * earlier attempt with a broken connection, or another operator, may still be working on the host.
 */
import type { NodeId } from "@quorate/contracts";
import { encodeText } from "@quorate/corosync-conf";
import { KEYS_DIGEST, SHELL_START, shellVariables, shellWord } from "./shell.ts";

/** The prefix of an error line for the user. Only the first such line is reported. */
export const FAILURE_MARK = "quorate-setup-failed: ";

export const LOCK = `fail() { printf '${FAILURE_MARK}%s\\n' "$1" >&2; exit 1; }
exec 9> /run/lock/quorate-setup.lock || fail "cannot write below /run/lock"
flock -w 120 9 || fail "another set-up has been at work on this host for two minutes"
`;

/** Fails if the node has ever run. It may have voted then, and its votes must never be erased. */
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

/** Generates the host's own key, unless it already has one for this node id. The private half never leaves the host. */
export function ownKeyScript(node: NodeId): string {
  return `${SHELL_START}${LOCK}${shellVariables({ node })}
said=$(quorate keys make --node-id "$node" 2>&1) || fail "$(echo "$said" | tr '\\n' ' ')"
`;
}

/**
 * The keys are embedded in the script, which is sent over standard input, so they never appear in an argument or in a
 * file that others can read.
 */
export function prepareScript(preparation: Preparation): string {
  return `${preparationStart(preparation)}
said=$(quorate init --node-id "$node" 2>&1) || fail "quorate init: $said"
`;
}

/**
 * Prepares a node that has lost its state. It may have voted, so it gets only the configuration. It then has no vote
 * until a master that was elected without it readmits it.
 */
export function reviveScript(preparation: Preparation): string {
  return `${preparationStart(preparation)}
mkdir -p /var/lib/quorate/config && cd /var/lib/quorate/config && cp /etc/quorate/cluster.conf .running.new &&
  sync .running.new && mv -f .running.new running.conf || fail "cannot write below /var/lib/quorate"
`;
}

/** Writes each file atomically into the script's working directory. Otherwise a power cut could leave an empty file. */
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

/** `keys` is the digest of the other hosts' keys. It is checked because a concurrent setup may have changed them. */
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
