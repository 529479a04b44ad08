/** Formats hosts, times and lists for people. Times are in the host's time zone (`TZ`). */

/** Replaces "this host" and "this node" with the node's id, because the reader may be on another host. */
export function nodeNamed(sentence: string, node: number): string {
  return sentence.replace(
    /\b(t)his (?:host|node)\b/gi,
    (_, first) => `${first === "T" ? "N" : "n"}ode ${node}`,
  );
}

function two(value: number): string {
  return String(value).padStart(2, "0");
}

/** `10:15:03.412`, in the time zone of the host. */
export function clock(wallMs: number): string {
  const at = new Date(wallMs);
  const millis = String(at.getMilliseconds()).padStart(3, "0");
  return `${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())}.${millis}`;
}

/** `2026-11-22` */
export function day(wallMs: number): string {
  const at = new Date(wallMs);
  return `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())}`;
}

/** `2026-11-22 10:15:03` */
export function dayAndTime(wallMs: number): string {
  return `${day(wallMs)} ${withoutMillis(clock(wallMs))}`;
}

export function withoutMillis(text: string): string {
  return text.replaceAll(/(?<=\b\d\d:\d\d:\d\d)\.\d{3}\b/g, "");
}

/** Stored messages give instants in UTC, because hosts may be in different time zones. People read local time. */
export function inLocalTime(text: string): string {
  return text.replaceAll(/(?<![\w/.-])\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d{3})?Z\b/g, (instant) => {
    const wallMs = Date.parse(instant);
    return Number.isNaN(wallMs) ? instant : dayAndTime(wallMs);
  });
}

/** `40 ms`, `1.2 s`, `14 min 3 s`, `2 h 5 min` */
export function duration(durationMs: number): string {
  if (durationMs < 1) return "less than 1 ms";
  if (durationMs < 999.5) return `${Math.round(durationMs)} ms`;
  if (durationMs < 120_000) return `${(durationMs / 1000).toFixed(1)} s`;
  const s = Math.round(durationMs / 1000);
  if (s < 3600) return `${Math.floor(s / 60)} min ${s % 60} s`;
  return `${Math.floor(s / 3600)} h ${Math.floor((s % 3600) / 60)} min`;
}

/** Capitalises the first word, unless it may be the name of a VM, a process or an interface. */
export function capitalised(clause: string): string {
  return clause.replace(/^(?:node|an?|all|another|at|on|the|somebody) /, (word) =>
    word.replace(/^./, (first) => first.toUpperCase()),
  );
}

export function withoutStop(sentence: string): string {
  return sentence.replace(/\.$/, "");
}

/** `a`, `a and b`, `a, b and c` */
export function list(items: readonly string[]): string {
  if (items.length < 2) return items[0] ?? "";
  return `${items.slice(0, -1).join(", ")} and ${items.at(-1)}`;
}

/** How long ago, roughly: `12 s`, `5 min`, `3 h`, `2 days`. */
export function ago(durationMs: number): string {
  const s = Math.max(0, Math.round(durationMs / 1000));
  if (s < 120) return `${s} s`;
  if (s < 7200) return `${Math.round(s / 60)} min`;
  if (s < 172_800) return `${Math.round(s / 3600)} h`;
  return `${Math.round(s / 86_400)} days`;
}
