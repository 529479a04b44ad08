/** What libvirt and the guest agent can tell about a running guest, and the guest's clock. */
import { QuorateError } from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import { child } from "../definition/disk-layers.ts";
import { attribute, descendant, devicesOf, readXml } from "../definition/xml-elements.ts";
import type { DomainCommand } from "./virsh.ts";

/** Runs a virsh command on the guest's domain. Returns null if the domain is not running. */
type Run = (command: DomainCommand) => Promise<string | null>;

/** Every probe of a hung agent waits this long too. */
const PING_AGAIN_S = 2;
/** This is libvirt's own limit for an agent. */
const ANSWER_S = 5;

const SAME_TIME_S = 5;

async function readDomain(run: Run): Promise<Element | null> {
  return readXml((await run((domain) => ["dumpxml", domain])) ?? "");
}

function isAgentConnected(domain: Element | null): boolean {
  return devicesOf(domain, "channel")
    .map((channel) => child(channel, "target"))
    .some(
      (target) =>
        attribute(target, "name") === "org.qemu.guest_agent.0" && attribute(target, "state") === "connected",
    );
}

/**
 * Asks the agent for the guest's time, or with `flags` to set it, and returns the error if there is one. `qemu-agent-command` could send a plain
 * ping, but would mark the domain as tainted.
 */
async function askAgent(run: Run, ...flags: string[]): Promise<string | null> {
  try {
    return (await run((domain) => ["domtime", domain, ...flags])) === null ? "it is not running" : null;
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code === "HYPERVISOR_DOWN") throw error;
    return error.message.replace(/^.*?domtime"?: /, "").replace(/\.$/, "");
  }
}

/**
 * Returns whether the guest's file systems are frozen, or null if the agent does not say. A frozen agent refuses most
 * commands with the same error as a command that is disabled in its configuration. Ask only after a failure, because the
 * question taints the domain.
 */
async function isFrozen(run: Run, timeoutS: number): Promise<boolean | null> {
  const command = JSON.stringify({ execute: "guest-fsfreeze-status" });
  try {
    const answer = await run((domain) => [
      "qemu-agent-command",
      domain,
      "--timeout",
      String(timeoutS),
      command,
    ]);
    return answer === null ? null : /"return":\s*"frozen"/.test(answer);
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code === "HYPERVISOR_DOWN") throw error;
    return null;
  }
}

export async function pingAgent(run: Run): Promise<string | null> {
  const failure = await askAgent(run);
  // An agent that refuses a command is alive. The error is never translated, and recognising it avoids tainting the domain.
  if (failure === null || failure.includes("has been disabled")) return null;
  return (await isFrozen(run, PING_AGAIN_S)) === null ? failure : null;
}

/** Returns the operation of the domain's job in virsh's words, such as `Backup`, or null if it has none. */
export async function currentJob(run: Run): Promise<string | null> {
  const job = (await run((domain) => ["domjobinfo", domain])) ?? "";
  if (!/^Job type:\s+(?!None)\S/m.test(job)) return null;
  return /^Operation:\s+(.*\S)/m.exec(job)?.[1] ?? "unnamed";
}

export async function signOfBackup(run: Run): Promise<string | null> {
  const job = await currentJob(run);
  if (job !== null) return `libvirt runs a job for it (${job})`;
  const domain = await readDomain(run);
  if (devicesOf(domain, "disk").some((disk) => child(disk, "mirror") !== null))
    return "libvirt is copying or merging one of its disks";
  const hasRefused = isAgentConnected(domain) && (await askAgent(run)) !== null;
  return hasRefused && (await isFrozen(run, ANSWER_S)) === true
    ? "its file systems are frozen, as for a backup"
    : null;
}

/**
 * `--sync` has the guest read its hardware clock, which runs on during a pause. Windows cannot do that, nor a kernel without
 * a driver for that clock. Such a guest gets the host's time instead, unless its definition gives it a time of its own.
 */
export async function setClock(run: Run): Promise<string | null> {
  const domain = await readDomain(run);
  if (!isAgentConnected(domain)) return "it has no guest agent";
  const failure = (await askAgent(run, "--sync")) ?? (await whySyncIsUnsure(run));
  const hasOwnTime = ["variable", "absolute"].includes(attribute(descendant(domain, "clock"), "offset"));
  if (failure === null || hasOwnTime) return failure;
  const refusal = await askAgent(run, "--now");
  // The agent also fails if it has set the time, and only cannot write it to the hardware clock.
  return refusal === null || (await hasHostTime(run)) ? null : refusal;
}

/** On Windows `--sync` only asks the time service to try, and succeeds even if that reaches no server. */
async function whySyncIsUnsure(run: Run): Promise<string | null> {
  const system = await run((domain) => ["guestinfo", domain, "--os"]).catch(() => null);
  if (system === null) return "its agent does not name its operating system";
  return system.includes("mswindows") ? "Windows takes the time only from its time server" : null;
}

async function hasHostTime(run: Run): Promise<boolean> {
  const answer = await run((domain) => ["domtime", domain]).catch(() => null);
  return Math.abs(Number(/\d+/.exec(answer ?? "")?.[0]) - Date.now() / 1000) < SAME_TIME_S;
}
