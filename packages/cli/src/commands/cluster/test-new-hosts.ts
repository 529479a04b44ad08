/** Runs the self-test on hosts that are about to join: before any change if they have Quorate, or else once it is installed. */
import { REPLICATED_DISKS } from "@quorate/contracts";
import {
  type Finding,
  type HostFacts,
  type Hosts,
  type HostSet,
  type HostShell,
  INSTALL_SCRIPT,
  type PackageFile,
  reportLate,
  selfTestOn,
  sendPackage,
  type ShellResult,
} from "@quorate/provision";

type Print = (text: string) => void;

export async function testInstalled(
  names: readonly string[],
  set: HostSet,
  hosts: Hosts,
  print: Print,
): Promise<Finding[]> {
  const installed = names.filter(
    (name) => hosts.get(name)?.version !== null && hosts.get(name)?.memory.kind !== "used",
  );
  if (installed.length > 0) print(`Running the self-test on ${installed.join(", ")}…\n`);
  return (
    await Promise.all(installed.map((name) => test(set.shell(name), (line) => print(`${line}\n`))))
  ).flat();
}

export async function installAndTest(
  shell: HostShell,
  facts: HostFacts | undefined,
  packages: ReadonlyMap<string, PackageFile>,
  progress: Print,
): Promise<ShellResult> {
  const result = await sendPackage(shell, INSTALL_SCRIPT, facts, packages);
  if (result.code === 0) reportLate(await test(shell, progress), progress);
  return result;
}

async function test(shell: HostShell, printLine: Print): Promise<Finding[]> {
  const { findings, lacks } = await selfTestOn(shell);
  // Every stock host lacks DRBD's tools, and `vm replicate` says so to those who want them.
  const unusual = lacks.filter((what) => what !== REPLICATED_DISKS);
  if (unusual.length > 0)
    printLine(`${shell.name}: cannot use ${unusual.join(", ")}; quorate self-test says why`);
  return findings;
}
