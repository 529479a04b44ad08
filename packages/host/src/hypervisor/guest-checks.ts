/** What libvirt can tell about a running guest's health. */
import { QuorateError } from "@quorate/contracts";
import type { DomainCommand } from "./virsh.ts";

/** Runs a virsh command on the guest's domain. It returns null if that is not running. */
type Run = (command: DomainCommand) => Promise<string | null>;

/** The agent's own words, which are always English, while it refuses commands because the file systems are frozen. */
const FROZEN = /frozen state/;
const REFUSED_BY_AGENT = /has been disabled/;

/**
 * Asks the agent for the guest's time, and returns the error if there is one. `qemu-agent-command` could send a plain
 * ping, but would mark the domain as tainted.
 */
async function askAgent(run: Run): Promise<string | null> {
  try {
    return (await run((domain) => ["domtime", domain])) === null ? "it is not running" : null;
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code === "HYPERVISOR_DOWN") throw error;
    return error.message.replace(/^.*?domtime"?: /, "").replace(/\.$/, "");
  }
}

export async function pingAgent(run: Run): Promise<string | null> {
  const failure = await askAgent(run);
  return failure !== null && REFUSED_BY_AGENT.test(failure) ? null : failure;
}

export async function signOfBackup(run: Run): Promise<string | null> {
  const job = (await run((domain) => ["domjobinfo", domain])) ?? "";
  if (/^Job type:\s+(?!None)\S/m.test(job))
    return `libvirt runs a job for it (${/^Operation:\s+(.*\S)/m.exec(job)?.[1] ?? "unnamed"})`;
  const xml = (await run((domain) => ["dumpxml", domain])) ?? "";
  if (xml.includes("<mirror ")) return "libvirt is copying or merging one of its disks";
  const hasAgent = /name='org\.qemu\.guest_agent\.0' state='connected'/.test(xml);
  const isFrozen = hasAgent && FROZEN.test((await askAgent(run)) ?? "");
  return isFrozen ? "its file systems are frozen, as for a backup" : null;
}
