import type { RefObject } from "preact";
import { useEffect, useRef } from "preact/hooks";

const FIELDS = ":is(input, select, textarea, .primary):enabled";

/**
 * Moves the focus to the element, or to its first field, if the focused element has disappeared, as the login field
 * does after a login. Keyboard users can then continue where they were. The check runs whenever `when` changes.
 */
export function useLostFocus<Of extends HTMLElement>(when: unknown): RefObject<Of | null> {
  const element = useRef<Of>(null);
  useEffect(() => {
    if (document.activeElement !== document.body) return;
    (element.current?.querySelector<HTMLElement>(FIELDS) ?? element.current)?.focus();
  }, [when]);
  return element;
}
