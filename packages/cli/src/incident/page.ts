/** Renders one incident as text, Markdown or self-contained HTML. This module does no I/O. */
import { type Outage, outageText, clock, day, type Readable } from "@quorate/queries";
import type { NodeId } from "@quorate/contracts";

export interface IncidentPage {
  cluster: string;
  atMs: number;
  sentence: string;
  /** The accounts of the affected hosts, and notes on hosts that could not be queried. */
  accounts: readonly string[];
  /** The outages of the incident. */
  away: readonly Outage[];
  advice: string | null;
  /** The decisions of all hosts that answered, oldest first, converted to one clock. */
  timeline: readonly { atMs: number; node: NodeId; isImportant: boolean; message: string }[];
}

export const PAGE_FORMATS = ["text", "markdown", "html"] as const;
export type PageFormat = (typeof PAGE_FORMATS)[number];

/** A page whose text is ready to be read, and whose rows carry their hosts' names. */
interface NamedPage extends IncidentPage {
  timeline: readonly (IncidentPage["timeline"][number] & { host: string })[];
}

export function renderPage(stored: IncidentPage, format: PageFormat, readable: Readable): string {
  const page: NamedPage = {
    ...stored,
    sentence: readable.text(stored.sentence),
    accounts: stored.accounts.map((account) => readable.text(account)),
    timeline: stored.timeline.map((row) => ({
      ...row,
      host: readable.host(row.node),
      message: readable.text(row.message),
    })),
  };
  switch (format) {
    case "text":
      return asText(page);
    case "markdown":
      return asMarkdown(page);
    case "html":
      return asHtml(page);
  }
}

function titleOf({ cluster, atMs }: IncidentPage): string {
  return `${cluster}, ${day(atMs)} ${clock(atMs)}`;
}

function summaryOf({ sentence, accounts, away, advice }: IncidentPage): string[] {
  return [
    sentence,
    ...accounts,
    ...(away.length === 0 ? [] : [outageText(away)]),
    ...(advice === null ? [] : [`Advice: ${advice}`]),
  ];
}

function asText(page: NamedPage): string {
  const width = Math.max(0, ...page.timeline.map(({ host }) => host.length));
  const lines = page.timeline.map(
    ({ atMs, host, message, isImportant }) =>
      `${isImportant ? ">" : " "} ${clock(atMs)}  ${host.padEnd(width)}  ${message}`,
  );
  return `${titleOf(page)}\n\n${summaryOf(page).join("\n")}\n\n${lines.join("\n")}\n`;
}

function asMarkdown(page: NamedPage): string {
  const rows = page.timeline.map(({ atMs, host, message, isImportant }) => {
    const text = escapeMarkdown(message);
    return `| ${clock(atMs)} | ${escapeMarkdown(host)} | ${isImportant ? `**${text}**` : text} |`;
  });
  const summary = summaryOf(page).map(escapeMarkdown).join("\n\n");
  return `# ${escapeMarkdown(titleOf(page))}\n\n${summary}\n\n| time | host | what |\n|---|---|---|\n${rows.join("\n")}\n`;
}

function escapeMarkdown(text: string): string {
  return text.replaceAll(/[\\`*_{}[\]<>#|]/g, "\\$&").replaceAll("\n", " ");
}

const STYLE = `body{font:16px/1.5 system-ui,sans-serif;max-width:60em;margin:2em auto;padding:0 1em;color:#1b1b1b;background:#fff}
table{border-collapse:collapse;width:100%;font-size:14px}td,th{text-align:left;padding:.2em .8em .2em 0;vertical-align:top}
td:first-child{font-variant-numeric:tabular-nums;white-space:nowrap}.important td{font-weight:600}
svg{width:100%;height:auto;margin:1em 0}svg text{font:12px system-ui,sans-serif;fill:currentColor}
@media(prefers-color-scheme:dark){body{color:#e8e8e8;background:#161616}}`;

function asHtml(page: NamedPage): string {
  const title = escapeHtml(titleOf(page));
  const summary = summaryOf(page).map((line) => `<p>${escapeHtml(line)}</p>`);
  const rows = page.timeline.map(
    ({ atMs, host, message, isImportant }) =>
      `<tr${isImportant ? ' class="important"' : ""}><td>${clock(atMs)}<td>${escapeHtml(host)}<td>${escapeHtml(message)}`,
  );
  return `<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>${title}</title><style>${STYLE}</style>
<h1>${title}</h1>
${summary.join("\n")}
${timelineSvg(page)}
<table><tr><th>time<th>host<th>what
${rows.join("\n")}
</table></html>
`;
}

const WIDTH = 900;
const LANE = 34;
const LEFT = 140;

/** Draws the timeline as SVG, with one lane per host. Important decisions get a larger, red mark. */
function timelineSvg({ timeline }: NamedPage): string {
  const [first] = timeline;
  const last = timeline.at(-1);
  if (first === undefined || last === undefined) return "";
  const span = Math.max(1, last.atMs - first.atMs);
  const hosts = new Map(timeline.map(({ node, host }) => [node, host]));
  const nodes = [...hosts.keys()].sort((left, right) => left - right);
  const x = (atMs: number) => LEFT + ((atMs - first.atMs) / span) * (WIDTH - LEFT - 10);
  const y = (node: NodeId) => LANE * (nodes.indexOf(node) + 0.5);
  const lanes = nodes.map(
    (node) =>
      `<text x="0" y="${y(node) + 4}">${escapeHtml(hosts.get(node) ?? "")}</text><line x1="${LEFT}" x2="${WIDTH}" y1="${y(node)}" y2="${y(node)}" stroke="currentColor" opacity=".25"/>`,
  );
  const marks = timeline.map(
    ({ atMs, node, isImportant, message }) =>
      `<circle cx="${x(atMs).toFixed(1)}" cy="${y(node)}" r="${isImportant ? 6 : 3}" fill="${isImportant ? "#d33" : "currentColor"}"><title>${clock(atMs)} ${escapeHtml(message)}</title></circle>`,
  );
  const height = LANE * nodes.length + 20;
  return `<svg viewBox="0 0 ${WIDTH} ${height}" role="img" aria-label="What each host decided, over ${(span / 1000).toFixed(1)} seconds">${lanes.join("")}${marks.join("")}<text x="${LEFT}" y="${height - 4}">${clock(first.atMs)}</text><text x="${WIDTH}" y="${height - 4}" text-anchor="end">${clock(last.atMs)}</text></svg>`;
}

function escapeHtml(text: string): string {
  return text
    .replaceAll("&", "&amp;")
    .replaceAll("<", "&lt;")
    .replaceAll(">", "&gt;")
    .replaceAll('"', "&quot;");
}
