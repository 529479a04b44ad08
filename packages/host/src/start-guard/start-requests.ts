/** The socket on which check.pl asks whether another tool may start a managed VM (ADR 77). */
import { withPreparedDisks } from "../definition/hotplugged-disks.ts";
import { hasOwnUser } from "../persistent/persistent-definition.ts";
import { serveRequests } from "../tools/request-socket.ts";

export interface StartRequest {
  readonly vm: string;
  /** It is `unknown` for a domain with snapshots: libvirt also starts one to revert to them or to delete them. */
  readonly purpose: "boot" | "restore" | "unknown";
  /** What libvirt is about to start. */
  readonly xml: string;
  allow(): void;
  /** Without a text, the hook decides by its list. */
  refuse(text?: string): void;
}

/** A request is the domain's name, a tab, the purpose, a newline and its XML. The answer is `start`, `list`, or else the text of the refusal. */
export function serveStartRequests(
  path: string,
  handle: (request: StartRequest) => void,
): Promise<() => void> {
  return serveRequests(path, ([head = "", ...xml], answer) => {
    if (head === "") return answer(restoredXml(xml.join("\n")));
    const [vm = "", word] = head.split("\t");
    const purpose = word === "boot" || word === "restore" ? word : "unknown";
    handle({
      vm,
      purpose,
      xml: xml.join("\n"),
      allow: () => answer("start"),
      refuse: (text = "list") => answer(text),
    });
  });
}

/** A request without a name asks for the XML with which a saved state is restored. An empty answer keeps it. */
function restoredXml(saved: string): string {
  try {
    return hasOwnUser(saved) ? (withPreparedDisks(saved) ?? "") : "";
  } catch {
    // The request for the start follows, and is refused with a reason.
    return "";
  }
}
