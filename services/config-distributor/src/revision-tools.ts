import { type NodeId, QuorateError } from "@quorate/contracts";
import type { RevisionTools, RevisionVerdict, EditedText } from "@quorate/core-config";
import {
  type ConfDocument,
  revisionDigest,
  HOSTS_FILE,
  parseDocument,
  printDocument,
  readHostConfig,
  refusalError,
  setConfigVersion,
  swapPrioWithHighest,
} from "@quorate/corosync-conf";

/** The size of the verdict cache. The stored revision and the operator's file are validated again and again. */
const VERDICT_CACHE_SIZE = 8;

function edited(text: string, edit: (document: ConfDocument) => ConfDocument): EditedText {
  const parsed = parseDocument(text, "document");
  if (!parsed.ok) {
    const message = parsed.diagnostics.map((diagnostic) => diagnostic.what).join("; ");
    return { ok: false, reason: { code: "CONFIG_SYNTAX", message } };
  }
  try {
    return { ok: true, text: printDocument(edit(parsed.document)) };
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return { ok: false, reason: { code: error.code, message: `${error.message}: ${error.hint}` } };
  }
}

/** Gives the core its parser and editor. Names in `ring0_addr` are resolved through `hostsFile`, never through DNS. */
export function createRevisionTools(hostsFile = HOSTS_FILE): RevisionTools {
  const verdicts = new Map<string, RevisionVerdict>();

  function read(text: string, fileName: string): RevisionVerdict {
    const result = readHostConfig(text, fileName, hostsFile);
    if (result.ok) return { ok: true, config: result.config };
    const error = refusalError(result);
    return { ok: false, reason: { code: error.code, message: error.message } };
  }

  return {
    digest: revisionDigest,
    read(text, fileName) {
      const key = `${fileName}\n${text}`;
      const known = verdicts.get(key);
      if (known !== undefined) return known;
      const verdict = read(text, fileName);
      // A rejection is not cached, because it may be due to a name that /etc/hosts does not have yet.
      if (verdict.ok) verdicts.set(key, verdict);
      for (const oldest of verdicts.keys()) {
        if (verdicts.size <= VERDICT_CACHE_SIZE) break;
        verdicts.delete(oldest);
      }
      return verdict;
    },
    withVersion: (text, version) => edited(text, (document) => setConfigVersion(document, version)),
    swapPrioWithHighest: (text: string, node: NodeId) =>
      edited(text, (document) => swapPrioWithHighest(document, node)),
  };
}
