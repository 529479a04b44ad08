import { type ReceivedReason, receivedCode } from "@quorate/contracts";
import {
  addGroup,
  type ConfDocument,
  removeNode,
  revisionDigest,
  setConfigVersion,
  setDisarmedUntil,
  setMaintenanceUntil,
  setNodePrio,
  setValue,
  swapPrioWithHighest,
} from "@quorate/corosync-conf";
import { mergedHistory, parseConfiguration } from "@quorate/queries";
import { CLUSTER_CONF, mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { prioritiesText } from "../src/commands/config/cluster-state.ts";
import { changeText, planReplacement } from "../src/commands/config/replacement-plan.ts";

type Edit = (document: ConfDocument) => ConfDocument;

const NOW = Date.parse("2030-01-01T00:00:00Z");
const LATER = "2030-01-01T01:00:00Z";
const FIRST = `${CLUSTER_CONF}machines {\n}\n`;

const read = (text: string) => parseConfiguration(text, "file");
const edited = (text: string, ...edits: Edit[]) =>
  edits.reduce((each, edit) => edit(each), read(text).document).text;
const set =
  (key: string, value: string): Edit =>
  (document) =>
    setValue(document, ["machines", key], value);
const prio =
  (id: number, value: number): Edit =>
  (document) =>
    setNodePrio(document, id, value);
const numbered =
  (version: number): Edit =>
  (document) =>
    setConfigVersion(document, version);
const bandwidth = (value = 200) => set("migration_bandwidth", String(value));
const grace = set("shutdown_grace", "300000");
const prioritiesOf = (text: string) => prioritiesText(read(text).config);

/** A cluster's history, in which node 4 has the priority 100, node 2 has 99 and node 8 has 98 at first. */
class Cluster {
  readonly entries = [this.#entry(1, FIRST, { code: receivedCode("INIT"), message: "Written." })];
  /** The versions that this node lacks, and those that no node has. */
  missed: (version: number) => boolean = () => false;
  pruned: (version: number) => boolean = () => false;
  /** The host and path of the files that are applied next. */
  place = "a:/root/cluster.conf";

  get text(): string {
    return this.entries.at(-1)?.text ?? "";
  }

  commit(code: string, edit: Edit, facts: ReceivedReason["facts"] = {}): void {
    const version = this.entries.length + 1;
    const reason = { code: receivedCode(code), message: `Made by ${code}.`, facts };
    this.entries.push(this.#entry(version, edited(this.text, edit, numbered(version)), reason));
  }

  failOverTo(id: number): void {
    this.commit("MASTERSHIP_STICKS", (document) => swapPrioWithHighest(document, id));
  }

  plan(text: string, kind: "apply" | "restore" = "apply") {
    const kept = this.entries.filter(({ ref }) => !this.pruned(ref.version));
    const history = mergedHistory(
      kept.filter(({ ref }) => !this.missed(ref.version)),
      kept,
    );
    const plan = planReplacement({
      kind,
      file: read(text),
      place: this.place,
      running: read(this.text),
      history,
      wallMs: NOW,
    });
    return { ...plan, lines: plan.changes.map(changeText) };
  }

  /** Returns the lines that the command prints. */
  apply(text: string): string[] {
    const { conflicts, document, lines } = this.plan(text);
    if (conflicts.length > 0) throw new Error(`Refused: ${conflicts.join("\n")}`);
    const { config } = read(text);
    this.commit("operator_apply", () => document, {
      fileVersion: config.configVersion,
      filePlace: this.place,
      filePriorities: prioritiesText(config),
    });
    return lines;
  }

  #entry(version: number, text: string, reason: ReceivedReason) {
    return { ref: { term: 1, version, digest: revisionDigest(text) }, text, reason };
  }
}

describe("an older copy", () => {
  it("is refused, with each later change that it would undo", () => {
    const cluster = new Cluster();
    cluster.commit("operator_rules", (document) =>
      addGroup(document, { placement: "apart", members: ["a", "b"], isStrict: true }),
    );
    cluster.commit("operator_set", grace);
    cluster.commit("operator_prio", prio(8, 5));
    expect(cluster.plan(edited(FIRST, bandwidth())).conflicts.toSorted()).toEqual([
      mentioning("node[8].prio", "5 -> 98", "version 4"),
      mentioning("machines.group", "apart", "version 2", "operator_rules"),
      mentioning("shutdown_grace", "version 3"),
    ]);
  });

  it("is accepted once it has those changes, however they are spelled", () => {
    const cluster = new Cluster();
    cluster.commit("operator_set", grace);
    expect(cluster.apply(edited(FIRST, set("shutdown_grace", "0300000"), bandwidth()))).toEqual([
      "add machines.migration_bandwidth: 200",
    ]);
  });

  it("keeps a drain, disarm and swapped priorities, and says so", () => {
    const cluster = new Cluster();
    cluster.failOverTo(2);
    cluster.commit("operator_drain", (document) => setMaintenanceUntil(document, 8, LATER));
    cluster.commit("operator_disarm", (document) => setDisarmedUntil(document, LATER));
    const [before, file] = [cluster.text, edited(FIRST, bandwidth())];
    expect(cluster.plan(file).warnings).toEqual([
      mentioning("undrain 8"),
      mentioning("quorate arm"),
      mentioning("node 2", 100),
    ]);
    expect(cluster.apply(file)).toHaveLength(1);
    expect(read(cluster.text).config).toMatchObject({
      nodes: read(before).config.nodes,
      disarmedUntil: read(before).config.disarmedUntil,
    });
  });

  it("revives no drain or disarm that has been ended", () => {
    const cluster = new Cluster();
    const file = edited(FIRST, (document) =>
      setDisarmedUntil(setMaintenanceUntil(document, 8, LATER), LATER),
    );
    expect(cluster.apply(file)).toEqual([]);
    expect(cluster.text).not.toContain(LATER);
  });

  it("lists what another file has changed, and is not refused for it", () => {
    const cluster = new Cluster();
    cluster.commit("operator_apply", grace, { command: "quorate config apply other.conf" });
    expect(cluster.apply(FIRST)).toEqual(["remove machines.shutdown_grace: 300000 (undoes version 2)"]);
  });

  it("is refused although a newer copy was applied after the command", () => {
    const cluster = new Cluster();
    cluster.commit("operator_set", grace);
    cluster.apply(edited(cluster.text, bandwidth()));
    expect(cluster.plan(FIRST).conflicts).toEqual([mentioning("shutdown_grace")]);
  });

  it("is refused although a colleague's copy of the same version was applied after the command", () => {
    const cluster = new Cluster();
    cluster.commit("operator_set", grace);
    cluster.apply(edited(FIRST, grace, bandwidth()));
    cluster.place = "a:/home/other/cluster.conf";
    expect(cluster.plan(FIRST)).toMatchObject({
      conflicts: [mentioning("shutdown_grace", "version 2")],
      lines: expect.arrayContaining([mentioning("migration_bandwidth", "version 3")]),
    });
  });

  it("does not undo `node remove`, which applies a file too", () => {
    const cluster = new Cluster();
    cluster.commit("operator_apply", (document) => removeNode(document, 8), {
      command: "quorate node remove 8",
    });
    expect(cluster.plan(FIRST).conflicts).toContainEqual(mentioning("node[8].ring0_addr"));
  });

  it.each([0, 99])("is refused with config_version %i too", (version) => {
    const cluster = new Cluster();
    cluster.commit("operator_set", grace);
    expect(cluster.plan(edited(FIRST, numbered(version))).conflicts).toHaveLength(1);
  });
});

describe("a current copy", () => {
  it.each([0, 1])("may undo commands and swaps, with its number raised by %i", (raised) => {
    const cluster = new Cluster();
    cluster.commit("operator_set", grace);
    cluster.failOverTo(2);
    cluster.apply(edited(FIRST, numbered(3 + raised)));
    expect(cluster.text).toBe(edited(FIRST, numbered(4)));
  });
});

describe.each([
  ["a fixed config_version", FIRST],
  ["no config_version", FIRST.replace(/.*config_version.*\n/, "")],
  ["a config_version that the cluster passes", edited(FIRST, numbered(4))],
])("a file in git with %s", (_, inGit) => {
  it("is applied after each edit and failover, and the master stays", () => {
    const cluster = new Cluster();
    for (const [index, master] of [2, 8, 4, 2].entries()) {
      cluster.apply(edited(inGit, bandwidth(index + 1)));
      cluster.failOverTo(master);
      const before = prioritiesOf(cluster.text);
      expect(cluster.apply(edited(inGit, bandwidth(index + 100)))).toHaveLength(1);
      expect(prioritiesOf(cluster.text)).toBe(before);
    }
  });

  it("changes priorities that were edited in it", () => {
    const cluster = new Cluster();
    cluster.apply(inGit);
    cluster.failOverTo(2);
    cluster.apply(edited(inGit, prio(8, 5)));
    expect(prioritiesOf(cluster.text)).toBe("2:100 4:99 8:5");
    cluster.apply(edited(inGit, prio(4, 200)));
    expect(prioritiesOf(cluster.text)).toBe("2:99 4:200 8:98");
    cluster.failOverTo(8);
    cluster.apply(inGit);
    expect(prioritiesOf(cluster.text)).toBe("2:99 4:100 8:98");
  });

  it("may edit what it has taken over from a command", () => {
    const cluster = new Cluster();
    cluster.apply(inGit);
    cluster.commit("operator_set", grace);
    expect(cluster.plan(inGit).conflicts).toHaveLength(1);
    cluster.apply(edited(inGit, grace, bandwidth()));
    expect(cluster.apply(inGit)).toHaveLength(2);
  });

  it.each(["the same", "a new"])("needs only its last apply of a pruned history, from %s path", (path) => {
    const cluster = new Cluster();
    cluster.apply(inGit);
    cluster.failOverTo(2);
    cluster.apply(edited(inGit, bandwidth()));
    cluster.failOverTo(8);
    cluster.commit("operator_set", grace);
    cluster.commit("READMISSION", (document) => document);
    cluster.pruned = (version) => version !== 4 && version !== 7;
    if (path === "a new") cluster.place = "b:/tmp/clone/cluster.conf";
    expect(cluster.plan(edited(inGit, bandwidth(5))).conflicts).toEqual([mentioning("shutdown_grace")]);
    expect(cluster.apply(edited(inGit, grace, bandwidth(5)))).toEqual([mentioning("200 -> 5")]);
  });
});

describe("a history with gaps", () => {
  it("is completed by the reasons that other nodes have", () => {
    const cluster = new Cluster();
    cluster.failOverTo(2);
    cluster.commit("operator_apply", grace);
    cluster.commit("READMISSION", (document) => document);
    cluster.missed = (version) => version === 2 || version === 3;
    expect(cluster.apply(FIRST)).toEqual([mentioning("remove", "shutdown_grace")]);
  });

  it("leads to a refusal if it does not reach back to the file", () => {
    const cluster = new Cluster();
    cluster.commit("operator_set", grace);
    cluster.commit("READMISSION", (document) => document);
    cluster.pruned = (version) => version < 3;
    expect(cluster.plan(FIRST).conflicts).toEqual([mentioning("shutdown_grace", "version 3")]);
  });

  it("serves a file that an earlier release has applied, without a record of it", () => {
    const cluster = new Cluster();
    cluster.commit("operator_apply", prio(8, 50), { command: "quorate config apply git.conf" });
    cluster.failOverTo(8);
    expect(cluster.apply(edited(FIRST, prio(8, 50), bandwidth()))).toHaveLength(1);
  });
});

it("a restored version undoes the next change, keeps swaps, and is refused for later commands", () => {
  const cluster = new Cluster();
  cluster.failOverTo(2);
  cluster.commit("operator_set", grace);
  expect(cluster.plan(FIRST, "restore")).toMatchObject({
    conflicts: [],
    lines: [mentioning("shutdown_grace")],
  });
  cluster.commit("operator_set", bandwidth());
  expect(cluster.plan(FIRST, "restore").conflicts).toEqual([mentioning("migration_bandwidth", "version 4")]);
});
