import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CLUSTER_CONF, mentioning, temporaryDirectory } from "@quorate/testing";
import { expect, it, onTestFinished, vi } from "vitest";
import { upgrade } from "../src/commands/cluster/upgrade.ts";

const NODES = [2, 4, 8];
const HOUR_MS = 3_600_000;

const STATUS = JSON.stringify({
  ...{ summary: "", cluster: "VMmanager", node: { id: "ID" }, leader: 2, view: { members: NODES } },
  ...{ clusterIp: { state: "absent", gate: "shut" }, service: { state: "none" }, degraded: [] },
}).replace('"ID"', "$node");

/**
 * Stands in for ssh and for three hosts, and runs none of the scripts. The hosts have version 2.0 and have saved 1.1.
 * On node 8, FAULT makes either the installation of 1.1 fail or Quorate's start.
 */
const SSH = String.raw`#!/bin/sh
case "$*" in
  -G*) echo port 2222; exit ;;
  *"-O exit"*) exit ;;
  *"id -u"*) echo uid=0; exit ;;
esac
node=$(echo "$*" | sed 's/.* node\(.\)\.invalid .*/\1/')
script=$(cat)
echo "$script" | grep -x 'rm -f .*clear-replication' >> "$0.requests.$node"
case $script in *from=*before*)
  if [ "$node $FAULT" = "8 install" ]; then echo "No space left on device" >&2; exit 1; fi
  touch "$0.$node"
esac
mark=$(echo "$script" | sed -n 's/^mark=//p' | tr -d "'")
version=2.0 state=active
if [ -e "$0.$node" ]; then version=1.1; fi
if [ "$node $version" = "8 1.1" ]; then state=failed; fi
cat <<END

$mark version
$version
$mark package-before
1.1
$mark units
Id=quorate.service
ActiveState=$state
$mark node-env
QUORATE_NODE_ID=$node
$mark state
used
$mark document
${Buffer.from(CLUSTER_CONF).toString("base64")}
$mark status
${STATUS}
$mark end
END
`;

it.each([
  { fault: "start", code: "REQUEST_TIMEOUT", upgraded: "node4.invalid, node8.invalid" },
  { fault: "install", code: "TOOL_FAILED", upgraded: "node4.invalid" },
])("an upgrade that stops at a failed $fault names the hosts that have the new version", async (row) => {
  vi.stubEnv("FAULT", row.fault);
  const directory = temporaryDirectory();
  writeFileSync(join(directory, "ssh"), SSH, { mode: 0o755 });
  vi.stubEnv("PATH", `${directory}:${process.env["PATH"]}`);
  // The wait for a host's health ends after its first inspection.
  let nowMs = performance.now();
  const clock = vi.spyOn(performance, "now").mockImplementation(() => (nowMs += HOUR_MS));
  onTestFinished(() => {
    clock.mockRestore();
    vi.unstubAllEnvs();
    rmSync(directory, { recursive: true });
  });
  const via = NODES.map((node) => `node${node}.invalid`);
  const output = { write() {}, writeError() {}, isTerminal: false };
  const error = await upgrade([], { back: true, yes: true, via }, output).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({
    code: row.code,
    message: mentioning(`version 1.1 already: ${row.upgraded}.`),
  });
  expect(String(error)).not.toContain("node2");
  // The request of an installation is removed only on a host that has proved to run the older version.
  const requests = (node: number) => readFileSync(join(directory, `ssh.requests.${node}`), "utf8");
  expect(NODES.filter((node) => requests(node) !== "")).toEqual([4]);
});
