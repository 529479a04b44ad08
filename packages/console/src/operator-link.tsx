import type { ComponentChildren } from "preact";
import { session } from "./session.ts";

interface OperatorLinkProps {
  href: string;
  class?: string;
  "aria-label"?: string;
  children: ComponentChildren;
}

/** A link to actions that only an operator may run. It is also shown before a login, which its dialog asks for. */
export function OperatorLink(props: OperatorLinkProps) {
  return session.value === null || session.value.role === "operator" ? <a {...props} /> : null;
}
