/** Status icons that differ in shape, not only in colour. */
export type Tone = "good" | "busy" | "warn" | "bad" | "off" | "unknown";

const SHAPES: Record<Tone, { path: string; title: string }> = {
  good: {
    path: "M8 1a7 7 0 1 0 0 14A7 7 0 0 0 8 1Zm-1 10L3.8 7.8l1.3-1.3L7 8.4l4-4 1.2 1.3Z",
    title: "well",
  },
  busy: { path: "M8 1a7 7 0 1 0 0 14A7 7 0 0 0 8 1Zm0 3.5L12 8l-4 3.5V9H4V7h4Z", title: "under way" },
  warn: { path: "M8 1 .8 14.5h14.4Zm-1 4.5h2v5H7Zm0 6h2v1.8H7Z", title: "attention" },
  bad: {
    path: "M5 1h6l4 4v6l-4 4H5l-4-4V5Zm.7 3.3L4.3 5.7 6.6 8l-2.3 2.3 1.4 1.4L8 9.4l2.3 2.3 1.4-1.4L9.4 8l2.3-2.3-1.4-1.4L8 6.6Z",
    title: "failed",
  },
  off: { path: "M3.5 3.5h9v9h-9Z", title: "stopped" },
  unknown: {
    path: "M8 1a7 7 0 1 0 0 14A7 7 0 0 0 8 1Zm0 1.8a5.2 5.2 0 1 1 0 10.4A5.2 5.2 0 0 1 8 2.8ZM7.1 10.3h1.8V12H7.1Zm-1.9-4C5.2 4.8 6.4 4 8 4s2.8.9 2.8 2.3c0 1.6-1.9 1.7-1.9 3.1H7.1c0-2.2 1.9-2.2 1.9-3.1 0-.5-.4-.8-1-.8s-1 .3-1 .8Z",
    title: "unknown",
  },
};

/** Pass an empty `label` if the adjacent text already says the same. The icon is then hidden from screen readers. */
export function Mark({ tone, label }: { tone: Tone; label?: string }) {
  const { path, title } = SHAPES[tone];
  const name = label ?? title;
  const aria = name === "" ? { "aria-hidden": true } : { role: "img" as const, "aria-label": name };
  return (
    <svg class={`mark ${tone}`} viewBox="0 0 16 16" {...aria}>
      <path d={path} fill-rule="evenodd" />
    </svg>
  );
}

/** An icon with the text that says the same. */
export function Marked({ tone, text }: { tone: Tone; text: string }) {
  return (
    <span class="marked">
      <Mark tone={tone} label="" />
      <span>{text}</span>
    </span>
  );
}
