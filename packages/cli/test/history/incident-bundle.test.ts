import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { afterAll, describe, expect, it } from "vitest";
import { writeBundle } from "../../src/incident/bundle.ts";
import { runProgram } from "../run-program.ts";
import {
  A,
  decisions,
  link,
  LOST,
  M,
  MASTER,
  peer,
  SLAVE,
  WALL_MS,
  WON,
} from "@quorate/queries/test/journal-fixture";

const directory = mkdtempSync(join(tmpdir(), "quorate-bundle-"));
afterAll(() => rmSync(directory, { recursive: true }));
const file = join(directory, "incident.gz");

const CONFIGURATION = `totem {
	version: 2
	cluster_name: C
}
nodelist {
	node {
		ring0_addr: 10.0.0.2
		nodeid: 2
		name: anna
	}
	node {
		ring0_addr: 10.0.0.4
		nodeid: 4
	}
	node {
		ring0_addr: 10.0.0.8
		nodeid: 8
	}
}
`;

/** Node 4 takes over from node 2, whose cable was pulled. Node 8 could not be queried. */
const written = writeBundle(file, {
  cluster: "C",
  madeAtMs: WALL_MS + 120_000,
  madeBy: 4,
  atMs: WALL_MS + 61_000,
  configuration: CONFIGURATION,
  hosts: [
    {
      node: 4,
      version: "1",
      problem: null,
      decisions: decisions([
        ...SLAVE,
        [60_600, M, "link-silent", "Node 2 on ring 0 was not heard for 600 ms.", link(2, 0)],
        [61_000, M, "silent", "Node 2 has been silent for 1000 ms.", peer(2, "failed", { silentMs: 1000 })],
        ...WON,
      ]),
    },
    {
      node: 2,
      version: "1",
      problem: null,
      decisions: decisions([...MASTER, [60_500, A, "CARRIER", "The link of vmbr0 is down."], ...LOST]).map(
        (decision) => ({ ...decision, node: 2 }),
      ),
    },
    { node: 8, version: null, problem: "No answer.", decisions: [] },
  ],
});

const why = (...args: string[]) => runProgram("why", "--bundle", file, ...args);

/** Writes a modified copy of the bundle and returns its path. */
function changed(change: object): string {
  const bundle = JSON.parse(gunzipSync(readFileSync(file)).toString()) as object;
  const path = join(directory, `${Object.keys(change).join("-")}.gz`);
  writeFileSync(path, gzipSync(JSON.stringify({ ...bundle, ...change })));
  return path;
}

describe("an incident bundle", () => {
  it("is explained without a cluster, from the journals of all of its hosts", async () => {
    expect(statSync(file)).toMatchObject({ size: written });
    const result = await why();
    expect(result.errors).toBe("");
    // Only the journal of node 2, which is called anna, knows about the link.
    expect(result.out).toMatch(/^Cause: .*anna.*vmbr0.*\nEffect: .*2026-11-22/);
  });

  it("can be explained from another host's view, chosen by id or name, and for a given subject", async () => {
    for (const name of ["2", "anna"]) {
      const result = JSON.parse((await why("--node", name, "--json")).out) as object;
      expect(result).toMatchObject({ node: 2, cause: { kind: "no-carrier" } });
    }
    expect((await why("term:2", "--verbose")).out).toContain("term 2");
    // Node 8 has no journal in the bundle, so the others' journals are used, with a note.
    const others = await why("--node", "8", "--verbose");
    expect(others.out).toMatch(/No answer\.[^]*term 2/);
    expect((await why("--node", "99")).errors).toContain("99");
    expect((await runProgram("why", "--node", "2")).errors).toContain("--bundle only");
  });

  it("is refused when it is damaged, is another kind of file, or is from a later version", async () => {
    const cut = join(directory, "cut.gz");
    writeFileSync(cut, readFileSync(file).subarray(0, written - 100));
    const later = changed({ format: 2, version: "9.1" });
    for (const [path, pattern] of [
      [join(directory, "none.gz"), /ENOENT[^]*incident --bundle/],
      [cut, /cut\.gz cannot be read/],
      [later, /format 2[^]*version 9\.1/],
      [changed({ kind: "recording" }), /is not an incident file: kind/],
    ] as const) {
      const refused = await runProgram("why", "--bundle", path);
      expect(refused.code).toBe(78);
      expect(refused.errors).toMatch(pattern);
    }
  });
});
