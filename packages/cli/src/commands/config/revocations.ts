/** Keeps an applied file or a restored version from making a revoked token or key valid again. */
import { type ClusterConfig, COMMON_KEY, haveOwnKeys, isSameJson, QuorateError } from "@quorate/contracts";
import { type ConfDocument, setConsoleTokens, setWitness, withNodesOf } from "@quorate/corosync-conf";

export interface Configuration {
  readonly document: ConfDocument;
  readonly config: ClusterConfig;
}

export interface Replacement {
  readonly document: ConfDocument;
  /** What was not taken over, as sentences. */
  readonly warnings: readonly string[];
}

const TOKENS_HINT =
  "See `quorate token list`, and change them with `quorate token create` and `quorate token revoke`.";

const tokensOf = ({ console }: ClusterConfig) => console?.tokens ?? [];
const idsOf = ({ nodes }: ClusterConfig) => nodes.map(({ id }) => id).sort((left, right) => left - right);

/** Returns an earlier version with the running tokens, nodes and witness. */
export function restorable(earlier: Configuration, running: Configuration): Replacement {
  let { document } = earlier;
  const warnings: string[] = [];
  if (!isSameJson(tokensOf(earlier.config), tokensOf(running.config))) {
    document = setConsoleTokens(document, tokensOf(running.config));
    warnings.push(`The console's tokens were not restored. ${TOKENS_HINT}`);
  }
  if (!isSameJson(idsOf(earlier.config), idsOf(running.config))) {
    document = withNodesOf(document, running.document);
    warnings.push(
      "The node list was not restored. Change it with `quorate node add` and `quorate node remove`.",
    );
  }
  const witness = running.config.witness ?? null;
  if (earlier.config.witness?.key !== witness?.key) {
    document = setWitness(document, witness);
    warnings.push(
      "The witness was not restored. Change it with `quorate witness join` and `quorate witness remove`.",
    );
  }
  return { document, warnings };
}

/**
 * Returns the file without the tokens that are not in force.
 * Throws QuorateError UNSAFE if a node or a witness would join with a key that may have been revoked.
 */
export function applicable(file: Configuration, running: ClusterConfig): Replacement {
  const isOutdated = file.config.configVersion < running.configVersion;
  for (const { who, key, hint } of addedKeys(file.config, running)) {
    if (key === COMMON_KEY) {
      const message = `${who} would join with the common key, which this cluster does not accept.`;
      throw new QuorateError("UNSAFE", message, hint);
    }
    // The hosts that knew the key may all have been replaced since.
    if (isOutdated) {
      throw new QuorateError(
        "UNSAFE",
        `${who} would join with a key that may have been revoked: the file has config_version ${file.config.configVersion}, and version ${running.configVersion} is in force.`,
        "Make the change in a current copy: quorate config show > FILE",
      );
    }
  }
  const [written, valid] = [tokensOf(file.config), tokensOf(running)];
  // An outdated file lacks newer tokens by accident, and a current one on purpose.
  const isValid = (token: (typeof written)[number]) =>
    valid.some(({ fingerprint }) => fingerprint === token.fingerprint);
  const tokens = isOutdated ? valid : written.filter(isValid);
  if (isSameJson(tokens, written)) return { document: file.document, warnings: [] };
  const ignored = written.filter((token) => !isValid(token)).map(({ name }) => name);
  const what = isOutdated
    ? "The console's tokens stay as they are, because the file is of an earlier version."
    : `A file cannot add console tokens, so these were left out: ${ignored.join(", ")}.`;
  return { document: setConsoleTokens(file.document, tokens), warnings: [`${what} ${TOKENS_HINT}`] };
}

/** Throws QuorateError UNSAFE if `next` adds a key that an earlier version had. */
export async function refuseRevokedKeys(
  next: ClusterConfig,
  running: ClusterConfig,
  wasListed: (key: string) => Promise<boolean>,
): Promise<void> {
  for (const { who, key, hint } of addedKeys(next, running))
    if (await wasListed(key)) throw new QuorateError("UNSAFE", `${who} would join with a revoked key.`, hint);
}

/** The keys that the file would make valid. Nodes that are listed already keep their keys, whatever it says. */
function addedKeys({ nodes, witness }: ClusterConfig, running: ClusterConfig) {
  const added = nodes
    .filter(({ id }) => !idsOf(running).includes(id))
    .flatMap(({ id, keys = [COMMON_KEY] }) =>
      keys.map((key) => ({
        who: `Node ${id}`,
        key,
        hint: "Delete that node from the file, and add its host with `quorate node add HOST`. Or give it an unused id, and the host_key that `quorate keys make --node-id ID` prints on its host.",
      })),
    )
    .filter(({ key }) => key !== COMMON_KEY || haveOwnKeys(running.nodes));
  if (witness === undefined || witness.key === running.witness?.key) return added;
  const hint =
    "Make the file's witness equal to that in `quorate config show`. `quorate witness join` adds one.";
  return [...added, { who: "The witness", key: witness.key, hint }];
}
