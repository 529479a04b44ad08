import type { ComponentChildren } from "preact";

/** A list of names and values: one below the other, or side by side. */
export function Facts({ layout, children }: { layout: "list" | "row"; children: ComponentChildren }) {
  return <dl class={`facts-${layout}`}>{children}</dl>;
}

export function Fact({ name, children }: { name: ComponentChildren; children: ComponentChildren }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </div>
  );
}
