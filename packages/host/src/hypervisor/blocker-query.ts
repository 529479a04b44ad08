/** Asks why libvirt would refuse to live-migrate running VMs. It has no such query, so this repeats its checks. */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { z } from "zod";
import { libvirtBlockers } from "../definition/migration-blockers.ts";
import { attribute, descendant, devicesOf, parseLibvirtXml } from "../definition/xml-elements.ts";
import { identityOf } from "./domain-xml.ts";
import type { LiveVm, MigrationBlockers } from "./hypervisor.ts";

const SEPARATOR = "@@quorate@@";
const QUERY = JSON.stringify({ execute: "query-migrate" });
const ReplySchema = z.object({ return: z.object({ "blocked-reasons": z.array(z.string()).default([]) }) });

/**
 * `run` runs one line of virsh commands. A monitor command makes libvirt call the domain tainted, as the announcement after
 * each start has already done to a managed VM.
 */
export async function queryBlockers(
  run: (line: string) => Promise<string>,
  vms: readonly LiveVm[],
): Promise<Map<string, MigrationBlockers>> {
  const commands = vms.map(
    ({ xml }) => `qemu-monitor-command ${identityOf(xml).uuid} '${QUERY}'; echo ${SEPARATOR}; `,
  );
  // virsh takes its exit code from the last command, which fails only if libvirtd does not answer.
  const parts = (await run(`${commands.join("")}version`)).split(SEPARATOR);
  const found = new Map<string, MigrationBlockers>();
  for (const [index, { name, xml }] of vms.entries()) {
    const ofQemu = qemuBlockers(parts[index] ?? "");
    if (ofQemu === null) continue;
    const domain = parseLibvirtXml(xml);
    const shares = devicesOf(domain, "filesystem").map((each) =>
      attribute(descendant(each, "driver"), "type"),
    );
    const reasons = [...libvirtBlockers(domain), ...ofQemu];
    if (shares.includes("virtiofs") && refusesVirtiofs(parts.at(-1) ?? ""))
      reasons.push("this libvirt cannot migrate virtiofs");
    // A 9p directory blocks a migration only while the guest has it mounted.
    found.set(name, { reasons, mayChange: ofQemu.length > 0 || shares.length > 0 });
    // Parsing many definitions at once would delay the gate renewals of the same process.
    await yieldToEventLoop();
  }
  return found;
}

/** Returns null for a domain that has ended meanwhile, or whose monitor is busy. */
function qemuBlockers(reply: string): string[] | null {
  if (!reply.trimStart().startsWith("{")) return null;
  return ReplySchema.safeParse(JSON.parse(reply)).data?.return["blocked-reasons"] ?? null;
}

/** These versions are older than the first virtiofsd that can migrate, and refuse it without asking QEMU. */
function refusesVirtiofs(versions: string): boolean {
  const [, major, minor] = /Using library: libvirt (\d+)\.(\d+)/.exec(versions) ?? [];
  return Number(major) < 10 || (Number(major) === 10 && Number(minor) < 5);
}
