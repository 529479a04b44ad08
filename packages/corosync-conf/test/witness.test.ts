import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { parseDocument, printDocument, readClusterConfig, setWitness, witnessText } from "../src/index.ts";

const KEY = `A${"k".repeat(43)}`;
const WITNESS = { id: 9, address: "192.0.2.9", port: 5409, key: KEY };
const TWO_HOSTS = `totem {
	version: 2
	cluster_name: small
	token: 300
}
quorum {
	two_node: 1
}
nodelist {
	node {
		ring0_addr: 10.0.0.1
		nodeid: 1
		host_key: ${KEY}
	}
	node {
		ring0_addr: 10.0.0.2
		nodeid: 2
	}
}
fencing {
	device {
		node: 1
		agent: fence_ipmilan
		ip: 10.0.0.77
	}
}
`;

function parsed(text: string) {
  const result = parseDocument(text, "small.conf");
  if (!result.ok) throw new Error("the sample is broken");
  return result.document;
}

function read(text: string) {
  const result = readClusterConfig(text, "small.conf");
  if (!result.ok) throw new Error(result.diagnostics.map(({ what }) => what).join("\n"));
  return result;
}

describe("the witness section", () => {
  it("adds the vote that lets either of two hosts fail, and can be removed without a trace", () => {
    const document = parsed(TWO_HOSTS);
    const added = setWitness(document, WITNESS);
    const { config } = read(printDocument(added));
    expect(config).toMatchObject({ witness: WITNESS, totalVotes: 3, quorumVotes: 2 });
    // two_node is no longer dangerous, because the witness provides what it asks for.
    expect(config.notHonoured.map(({ key, dangerous }) => [key, dangerous])).toEqual([
      ["quorum.two_node", false],
    ]);
    const moved = setWitness(added, { ...WITNESS, port: 7 });
    expect(read(printDocument(moved)).config.witness?.port).toBe(7);
    expect(printDocument(setWitness(moved, null))).toBe(TWO_HOSTS);
  });

  it("needs its own node id, and all required keys", () => {
    const refused = (text: string) => {
      const result = readClusterConfig(text, "small.conf");
      return result.ok
        ? []
        : result.diagnostics.filter(({ severity }) => severity === "error").map(({ what }) => what);
    };
    const added = printDocument(setWitness(parsed(TWO_HOSTS), { ...WITNESS, id: 2 }));
    expect(refused(added)).toEqual([mentioning("nodeid 2", "line 17")]);
    expect(refused(`${TWO_HOSTS}witness {\n\taddress: 192.0.2.9\n}\n`)).toEqual([
      mentioning("nodeid"),
      mentioning("host_key"),
    ]);
  });

  it("the witness receives only the voters and their keys", () => {
    const { config } = read(printDocument(setWitness(parsed(TWO_HOSTS), WITNESS)));
    const text = witnessText(config);
    expect(text).not.toContain("10.0.0.77");
    const received = read(text).config;
    for (const key of ["clusterName", "tokenMs", "totalVotes", "witness"] as const)
      expect(received[key]).toEqual(config[key]);
    expect(received.nodes).toEqual(config.nodes);
    expect(received.powerDevices ?? []).toEqual([]);
  });
});
