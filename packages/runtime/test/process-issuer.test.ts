import { issuerOf } from "@quorate/contracts";
import { expect, it } from "vitest";
import { issuerOfProcess, type ProcessFacts, processFacts } from "../src/process/issuer.ts";

const NOBODY = { login: null, account: "root", environment: {} };

/** Builds a fake process table in which each process is the child of the next. */
function chain(...processes: (Partial<ProcessFacts> & { arguments: string[] })[]) {
  return (pid: number | "self"): ProcessFacts | null => {
    const facts = processes[Number(pid) - 10];
    return facts === undefined ? null : { ...NOBODY, parent: Number(pid) + 1, ...facts };
  };
}

const SHELL = [{ arguments: ["sudo", "-i"] }, { arguments: ["-bash"] }, { arguments: ["sshd: anna@pts/0"] }];

it("names the logged-in user and the typed command", () => {
  const typed = chain({ arguments: ["/usr/bin/systemctl", "stop", "quorate"], login: "anna" }, ...SHELL);
  expect(issuerOfProcess(10, "alpha", typed)).toEqual({
    user: "anna",
    host: "alpha",
    command: "systemctl stop quorate",
  });
});

it("names the command that started a package installation, and omits the arguments of unknown programs", () => {
  const postinst = { arguments: ["/bin/sh", "/var/lib/dpkg/info/quorate.postinst", "configure"] };
  const restart = { arguments: ["systemctl", "restart", "quorate"] };
  const upgrade = { arguments: ["/usr/bin/python3", "/usr/bin/unattended-upgrade", "--download-only"] };
  expect(issuerOfProcess(10, "a", chain(restart, postinst, { arguments: ["dpkg"] }, upgrade))).toMatchObject({
    user: "root",
    command: "unattended-upgrade --download-only",
  });
  const tool = { arguments: ["/opt/deploy", "--password", "secret"] };
  expect(issuerOfProcess(10, "a", chain(restart, tool, ...SHELL))?.command).toBe("deploy");
});

it("uses the issuer from an ancestor's environment", () => {
  const given = issuerOf({ user: "bob", host: "beta", command: "quorate upgrade new.deb" });
  const environment = { QUORATE_ISSUER: JSON.stringify(given) };
  const restart = { arguments: ["systemctl", "restart", "quorate"], login: "root" };
  expect(issuerOfProcess(10, "a", chain(restart, { arguments: ["apt-get"], environment }))).toEqual(given);
});

it("returns null for a process that is gone", () => {
  expect(issuerOfProcess(10, "a", () => null)).toBeNull();
  expect(processFacts(2 ** 30)).toBeNull();
  expect(processFacts("self")).toMatchObject({
    parent: process.ppid,
    arguments: expect.arrayContaining([process.argv[0]]),
  });
});
