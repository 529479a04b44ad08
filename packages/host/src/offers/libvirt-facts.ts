/** Queries libvirt for the facts that the requirements depend on, batching many commands into one virsh. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { children } from "../definition/disk-layers.ts";
import { withoutTopoext } from "../definition/guest-cpu.ts";
import { readNetwork } from "../definition/libvirt-networks.ts";
import { attribute, descendant, elementsIn, readXml, textAt } from "../definition/xml-elements.ts";
import { linesOf } from "../hypervisor/virsh.ts";
import type { Platform, Requirement } from "./types.ts";
import { type Capabilities, cpuKey, type EmulatorFacts, type LibvirtFacts, platformKey } from "./verdicts.ts";

/** Runs a line of virsh commands, and returns what they print. Throws QuorateError. */
export type RunVirsh = (line: string) => Promise<string>;

const BATCH_SIZE = 32;
const SEPARATOR = "@@quorate@@";

/** The output of each command; empty for one that failed. */
async function answersTo(run: RunVirsh, commands: readonly string[]): Promise<Map<string, string>> {
  const answers = new Map<string, string>();
  const unique = [...new Set(commands)];
  for (let at = 0; at < unique.length; at += BATCH_SIZE) {
    const batch = unique.slice(at, at + BATCH_SIZE);
    // virsh takes its exit code from the last command, which fails only if libvirtd does not answer.
    const parts = (
      await run(`${batch.map((each) => `${each}; echo ${SEPARATOR}; `).join("")}hostname`)
    ).split(SEPARATOR);
    for (const [index, command] of batch.entries()) answers.set(command, parts[index]?.trim() ?? "");
  }
  return answers;
}

/** virsh splits its line as a shell does. */
function quoted(argument: string): string {
  return `'${argument.replaceAll("'", "'\\''")}'`;
}

export async function readLibvirtFacts(
  run: RunVirsh,
  requirements: readonly Requirement[],
): Promise<LibvirtFacts> {
  const lists = {
    network: "net-list --name",
    pool: "pool-list --name",
    nwfilter: "nwfilter-list",
    secret: "secret-list",
  };
  const dump = (name: string) => `net-dumpxml --network ${quoted(name)}`;
  const networks = [...new Set(requirements.flatMap(({ kind, name }) => (kind === "network" ? name : [])))];
  const needed = Object.entries(lists).filter(([listed]) => requirements.some(({ kind }) => kind === listed));
  const answers = await answersTo(run, [...needed.map(([, command]) => command), ...networks.map(dump)]);
  const lines = (command: string) => linesOf(answers.get(command) ?? "");
  const secrets = new Map<string, string>();
  for (const line of lines(lists.secret)) {
    const [, uuid = "", usage] = /^(\S+)\s+\S+(?: (.*))?$/.exec(line) ?? [];
    secrets.set(uuid.replaceAll("-", ""), uuid);
    if (usage !== undefined) secrets.set(`usage ${usage}`, uuid);
  }
  const networkOf = (xml = "") => (xml === "" ? null : readNetwork(xml));
  return {
    networks: new Map(networks.map((name) => [name, networkOf(answers.get(dump(name)))])),
    activeNetworks: lines(lists.network),
    activePools: lines(lists.pool),
    nwfilters: lines(lists.nwfilter).map((line) => line.replace(/^\S+\s+/, "")),
    secrets,
  };
}

export async function readEmulatorFacts(
  run: RunVirsh,
  requirements: readonly Requirement[],
): Promise<EmulatorFacts> {
  const named = requirements.flatMap((each) => ("platform" in each ? each.platform : []));
  const stages = named.flatMap((each) => [
    { ...each, virtType: "", machine: "" },
    { ...each, machine: "" },
    each,
  ]);
  const commands = new Map(
    stages.map((each) => [platformKey(each), `domcapabilities ${flagsOf(each, "emulatorbin")}`]),
  );
  const answers = await answersTo(run, [...commands.values()]);
  const platforms = new Map<string, Capabilities | null>();
  for (const [key, command] of commands) {
    platforms.set(key, capabilitiesOf(answers.get(command) ?? ""));
    // Yielding to the event loop keeps this work from delaying the gate renewals of the same process.
    await yieldToEventLoop();
  }
  return { platforms, incompatibleCpus: await incompatibleCpus(run, requirements) };
}

function flagsOf({ emulator, arch, virtType, machine }: Platform, emulatorFlag: string): string {
  const flags = { [emulatorFlag]: emulator, arch, virttype: virtType, machine };
  return Object.entries(flags)
    .flatMap(([flag, value]) => (value === "" ? [] : `--${flag} ${quoted(value)}`))
    .join(" ");
}

function capabilitiesOf(xml: string): Capabilities | null {
  const root = readXml(xml);
  if (root?.tagName !== "domainCapabilities") return null;
  const named = (path: readonly string[], tag: string, name: string) =>
    elementsIn(descendant(root, ...path), tag).find(
      (each) => attribute(each, "name") === name && attribute(each, "supported") !== "no",
    );
  const lists = {
    firmware: named(["os"], "enum", "firmware"),
    display: named(["devices", "graphics"], "enum", "type"),
    TPM: named(["devices", "tpm"], "enum", "backendModel"),
    "Hyper-V feature": named(["features", "hyperv"], "enum", "features"),
    "CPU model": named(["cpu"], "mode", "custom"),
  };
  const listed = Object.entries(lists).flatMap(([kind, list]) => {
    if (list === undefined) return [];
    return [
      [kind, [...children(list, "value"), ...children(list, "model")].map((each) => textAt(each))] as const,
    ];
  });
  return { ...Object.fromEntries(listed), path: textAt(root, "path") };
}

async function incompatibleCpus(run: RunVirsh, requirements: readonly Requirement[]): Promise<Set<string>> {
  const cpus = requirements.flatMap((each) =>
    each.kind === "CPU model" && each.compared !== "" ? each : [],
  );
  if (cpus.length === 0) return new Set();
  // virsh reads a CPU's description from a file only.
  const directory = await mkdtemp(join(tmpdir(), "quorate-cpu-"));
  try {
    const commands = new Map<string, string>();
    for (const [index, cpu] of cpus.entries()) {
      const path = join(directory, `${index}.xml`);
      await writeFile(path, cpu.platform.virtType === "kvm" ? withoutTopoext(cpu.compared) : cpu.compared);
      commands.set(
        cpuKey(cpu),
        `hypervisor-cpu-compare ${quoted(path)} ${flagsOf(cpu.platform, "emulator")}`,
      );
    }
    const answers = await answersTo(run, [...commands.values()]);
    // This message comes from virsh itself, which runs in the C locale.
    return new Set(
      [...commands].flatMap(([key, command]) =>
        answers.get(command)?.includes(" is incompatible ") ? key : [],
      ),
    );
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}
