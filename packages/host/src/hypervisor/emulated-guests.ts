/**
 * Without KVM, QEMU before 9.0 misses some of a guest's writes to memory during a live migration, if the size of that
 * memory is a multiple of 256 KiB. Such a guest is paused while its memory is copied.
 */
import { z } from "zod";
import { attribute, parseLibvirtXml } from "../definition/xml-elements.ts";
import { type LibvirtClient, noDomain } from "./libvirt-client.ts";

const FIXED_IN_MAJOR = 9;
const AFFECTED_MULTIPLE = 256 * 1024;
const VersionSchema = z.object({ return: z.object({ qemu: z.object({ major: z.number() }) }) });
const MemorySchema = z.object({ return: z.object({ "base-memory": z.number() }) });

/** It asks the running process, which may be older than the installed QEMU. */
export async function mustMigratePaused(libvirt: LibvirtClient, name: string, xml: string): Promise<boolean> {
  if (attribute(parseLibvirtXml(xml), "type") !== "qemu") return false;
  const ask = async (execute: string): Promise<unknown> => {
    const command = (domain: string) => ["qemu-monitor-command", domain, JSON.stringify({ execute })];
    const reply = await libvirt.runOnActive(name, command);
    if (reply === null) throw noDomain(name);
    return JSON.parse(reply);
  };
  if (VersionSchema.parse(await ask("query-version")).return.qemu.major >= FIXED_IN_MAJOR) return false;
  const memory = MemorySchema.parse(await ask("query-memory-size-summary"));
  return memory.return["base-memory"] % AFFECTED_MULTIPLE === 0;
}
