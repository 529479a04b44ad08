/** The socket on which check.pl asks whether another tool may start a managed VM (ADR 77). */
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
