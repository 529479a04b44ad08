import { readableFor, listedIncidents } from "@quorate/queries";
import { describe, expect, it } from "vitest";
import { type IncidentPage, renderPage } from "../../src/incident/page.ts";
import { A, decisions, M, peer, rowsOf, S, SLAVE, WALL_MS, WON } from "@quorate/queries/test/journal-fixture";

const UNNAMED = readableFor(null, []);
const OPENED = { event: "failover.gate_opened", old: "shut", new: "open" };

describe("quorate incident", () => {
  it("lists each important incident with the downtime of the address", () => {
    const rows = rowsOf(
      decisions([
        ...SLAVE,
        [30_000, S, "process_exit", "membership was killed.", { facts: { process: "membership" } }],
        [61_000, M, "silent", "Silent.", peer(2, "failed", { silentMs: 1000 })],
        ...WON,
        [61_120, A, "LEASE", "The gate is open.", OPENED],
        [90_000, A, "TABLES_LOST", "The table ip quorate is missing."],
        // This row belongs to another incident.
        [150_000, A, "LEASE", "The gate is open.", OPENED],
      ]),
    );
    const own = { node: 4, rows };
    const incidents = listedIncidents(own, [], 10);
    expect(incidents.map(({ cause, away }) => [cause, away])).toEqual([
      ["peer-silent", [{ what: "address", name: null, ms: 1120 }]],
      ["ruleset-flushed", []],
    ]);
    expect(listedIncidents(own, [], 1)).toEqual([incidents[1]]);
  });

  const page: IncidentPage = {
    cluster: "C<1>",
    atMs: WALL_MS,
    sentence: "At 10:00:00 node 2 became master because <b>vm|1</b> & *others* fell silent.",
    accounts: [],
    advice: "Look at it.",
    away: [{ what: "address", name: null, ms: 1120 }],
    timeline: [
      { atMs: WALL_MS, node: 4, isImportant: true, message: 'A name like <img src=x onerror="alert(1)">' },
      { atMs: WALL_MS + 500, node: 2, isImportant: false, message: "a|b\nc" },
    ],
  };

  it("escapes user-supplied text in every format", () => {
    const html = renderPage(page, "html", UNNAMED);
    expect(html).not.toMatch(/<img|<b>/);
    expect(html).toContain("&lt;img src=x onerror=&quot;alert(1)&quot;&gt;");
    // The page must open offline, so it may not reference anything external.
    expect(html).not.toMatch(/https?:|<script|<link/);
    const markdown = renderPage(page, "markdown", UNNAMED);
    expect(markdown).toContain("\\<b\\>vm\\|1\\</b\\> & \\*others\\*");
    expect(markdown.split("\n").filter((line) => line.startsWith("| 10:"))).toHaveLength(2);
    expect(renderPage(page, "text", UNNAMED)).toContain("1.1 s");
  });

  it("draws no timeline when there are no decisions", () => {
    expect(renderPage({ ...page, timeline: [] }, "html", UNNAMED)).not.toContain("<svg");
  });
});
