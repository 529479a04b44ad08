import { h, type JSX } from "preact";
import { useMemo } from "preact/hooks";

/**
 * Wraps a component so that it only renders again when its props change. There may be thousands of them, and an update
 * arrives every second.
 */
export function memo<Props extends object>(
  view: (props: Props) => JSX.Element | null,
): (props: Props) => JSX.Element {
  return function Memo(props) {
    // Preact skips an unchanged element only if it is a component's. It would compare all that `view` returns.
    return useMemo(() => h(view, props), Object.values(props));
  };
}
