import type { JSX } from "preact";
import { useMemo } from "preact/hooks";

/**
 * Wraps a component so that it only renders again when its props change. There may be thousands of them, and an update
 * arrives every second. The component must not read a signal itself.
 */
export function memo<Props extends object>(
  view: (props: Props) => JSX.Element | null,
): (props: Props) => JSX.Element | null {
  return function Memo(props) {
    return useMemo(() => view(props), Object.values(props));
  };
}
