import { X509Certificate } from "node:crypto";
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync, existsSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EvaluatorStateSchema, QuorateError } from "@quorate/contracts";
import { lockDirectory, readStateFile, writeStateFileSync, checkClusterKeys } from "@quorate/runtime";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { initNode } from "../src/commands/node/init.ts";
import { revisionDigest } from "@quorate/corosync-conf";
import { CLUSTER_CONF, mentioning, temporaryDirectory } from "@quorate/testing";

let directory: string;
let options: { config: string; nodeId: number; stateDir: string; keysDir: string; force: boolean };

beforeEach(() => {
  directory = temporaryDirectory();
  options = {
    config: join(directory, "cluster.conf"),
    nodeId: 4,
    stateDir: join(directory, "state"),
    keysDir: join(directory, "keys"),
    force: false,
  };
  writeFileSync(options.config, CLUSTER_CONF);
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

async function failure(act: () => unknown): Promise<QuorateError> {
  try {
    await act();
  } catch (error) {
    if (error instanceof QuorateError) return error;
    throw error;
  }
  throw new Error("nothing was refused");
}

describe("quorate init", () => {
  it("writes keys that only root can read, and an initial state with the file's digest", async () => {
    await initNode(options);
    checkClusterKeys(options.keysDir);
    expect(statSync(join(options.keysDir, "authkey"))).toMatchObject({ size: 256 });
    expect(statSync(join(options.keysDir, "authkey")).mode & 0o777).toBe(0o400);
    const running = readFileSync(join(options.stateDir, "config", "running.conf"), "utf8");
    expect(running).toBe(CLUSTER_CONF);
    const state = readStateFile(join(options.stateDir, "evaluator.json"), EvaluatorStateSchema);
    expect(state).toMatchObject({
      node: 4,
      term: 0,
      stored: { term: 0, version: 1, digest: revisionDigest(CLUSTER_CONF) },
      amnesic: false,
    });
  });

  it("makes a certificate that OpenSSL accepts for both ends, whatever the date", async () => {
    await initNode(options);
    const at = (name: string) => join(options.keysDir, name);
    const certificate = new X509Certificate(readFileSync(at("cluster.crt")));
    const authority = new X509Certificate(readFileSync(at("ca.crt")));
    expect(certificate.verify(authority.publicKey)).toBe(true);
    expect(certificate.checkIssued(authority)).toBe(true);
    expect(certificate.checkHost("localhost")).toBe("localhost");
    expect(certificate.checkIP("172.31.223.48")).toBe("172.31.223.48");
    for (const purpose of ["sslserver", "sslclient"]) {
      const args = [
        "verify",
        "-x509_strict",
        "-purpose",
        purpose,
        "-CAfile",
        at("ca.crt"),
        at("cluster.crt"),
      ];
      expect(execFileSync("openssl", args, { encoding: "utf8" })).toContain("OK");
    }
    // The first time is that of a clock with a dead battery, and the second is far in the future.
    for (const time of ["3600", "4102444800"]) {
      const then = ["verify", "-attime", time, "-CAfile", at("ca.crt"), at("cluster.crt")];
      expect(execFileSync("openssl", then, { encoding: "utf8" }), time).toContain("OK");
    }
  });

  it("makes a certificate that nats-server accepts, whatever the nodes are called", async () => {
    writeFileSync(options.config, CLUSTER_CONF.replace("nodeid: 4", "nodeid: 4\n    name: Zürich"));
    await initNode(options);
    const at = (name: string) => join(options.keysDir, name);
    const server = join(directory, "nats-server.conf");
    const files = `cert_file: "${at("cluster.crt")}", key_file: "${at("cluster.key")}", ca_file: "${at("ca.crt")}"`;
    writeFileSync(server, `cluster { name: x, listen: "127.0.0.1:1", tls { ${files} } }`);
    const result = spawnSync("nats-server", ["-t", "-c", server], { encoding: "utf8" });
    expect({ status: result.status, stderr: result.stderr }).toMatchObject({ status: 0 });
  });

  it("names IPv6 addresses in the certificate", async () => {
    writeFileSync(options.config, CLUSTER_CONF.replaceAll("172.31.223.4", "fd51:223::4"));
    await initNode(options);
    const certificate = new X509Certificate(readFileSync(join(options.keysDir, "cluster.crt")));
    expect(certificate.checkIP("fd51:223::46")).toBeDefined();
  });

  it("notes when the host lacks the node's address, because the id may be mistyped", async () => {
    expect((await initNode(options)).at(-1)).toMatch(mentioning("172.31.223.47", "node 4"));
    writeFileSync(options.config, CLUSTER_CONF.replace("172.31.223.47", "127.0.0.1"));
    expect((await initNode({ ...options, force: true })).at(-1)).toContain("is prepared");
  });

  it("keeps existing keys, and refuses to overwrite state without --force", async () => {
    await initNode(options);
    const key = readFileSync(join(options.keysDir, "authkey"));
    expect(await failure(() => initNode(options))).toMatchObject({ code: "UNSAFE", exitCode: 107 });
    await initNode({ ...options, force: true });
    expect(readFileSync(join(options.keysDir, "authkey"))).toEqual(key);
    await initNode({ ...options, nodeId: 2, stateDir: join(directory, "other") });
    expect(readFileSync(join(options.keysDir, "authkey"))).toEqual(key);
  });

  it("with --force, starts above every term in the old state, using whichever file is intact", async () => {
    const evaluator = join(options.stateDir, "evaluator.json");
    const termAfter = async (change: () => void) => {
      change();
      await initNode({ ...options, force: true });
      return readStateFile(evaluator, EvaluatorStateSchema)?.term;
    };
    await initNode(options);
    expect(await termAfter(() => {})).toBe(0);
    const old = readStateFile(evaluator, EvaluatorStateSchema);
    expect(await termAfter(() => writeStateFileSync(evaluator, { ...old, term: 8 }))).toBe(1008);
    const damaged = () => {
      writeStateFileSync(join(options.stateDir, "config/running.json"), { ...old?.stored, term: 7 });
      writeFileSync(evaluator, "torn");
    };
    expect(await termAfter(damaged)).toBe(1007);
  });

  it("is refused while the node runs, because it would overwrite the new state", async () => {
    await initNode(options);
    const evaluator = lockDirectory(options.stateDir);
    try {
      const refusalError = await failure(() => initNode({ ...options, force: true }));
      expect(refusalError).toMatchObject({ code: "ALREADY_RUNNING" });
    } finally {
      evaluator.release();
    }
    await initNode({ ...options, force: true });
  });

  it("refuses a node that is not in the list, and an invalid file with line and column", async () => {
    expect(await failure(() => initNode({ ...options, nodeId: 5 }))).toMatchObject({ code: "NODE_UNKNOWN" });
    writeFileSync(options.config, CLUSTER_CONF.replace("prio: 99", "prio: high"));
    const error = await failure(() => initNode(options));
    expect(error.exitCode).toBe(78);
    expect(error.message).toMatch(/cluster\.conf:\d+:\d+: /);
    expect(existsSync(options.stateDir)).toBe(false);
  });

  it("refuses keys that others can read, that are missing, or too small", async () => {
    await initNode(options);
    const key = join(options.keysDir, "authkey");
    chmodSync(key, 0o644);
    expect(await failure(() => checkClusterKeys(options.keysDir))).toMatchObject({ code: "KEY_MODE" });
    chmodSync(key, 0o600);
    writeFileSync(key, "short");
    expect(await failure(() => checkClusterKeys(options.keysDir))).toMatchObject({ code: "KEY_INVALID" });
    rmSync(key);
    expect(await failure(() => checkClusterKeys(options.keysDir))).toMatchObject({ code: "KEY_INVALID" });
    const ofAnother = {
      ...options,
      keysDir: join(directory, "others"),
      stateDir: join(directory, "elsewhere"),
    };
    await initNode(ofAnother);
    writeFileSync(join(ofAnother.keysDir, "cluster.key"), readFileSync(join(options.keysDir, "cluster.key")));
    expect((await failure(() => checkClusterKeys(ofAnother.keysDir))).message).toMatch(
      mentioning("together"),
    );
    rmSync(join(options.keysDir, "ca.crt"));
    const again = { ...options, force: true };
    expect((await failure(() => initNode(again))).message).toMatch(mentioning("part", "certificate"));
  });
});
