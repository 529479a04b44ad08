import { hash } from "node:crypto";

/** Names a definition by its content. */
export function definitionDigest(xml: string): string {
  return hash("sha256", xml);
}
