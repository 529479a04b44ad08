import { existsSync } from "node:fs";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { attribute, readXml, textAt } from "../definition/xml-elements.ts";
import type { HostContext } from "../tools/host-context.ts";
import { runTool } from "../tools/run-tool.ts";

const CIBADMIN = "/usr/sbin/cibadmin";
const CONFIG_FILES = '//primitive[@type="VirtualDomain"]//nvpair[@name="config"]';
const OPTIONS = { isLowPriority: true, outputLimitBytes: 32 * 1024 ** 2 } as const;

/** Returns the names of the domains that a running Pacemaker has as resources. Throws QuorateError if that hangs. */
export async function pacemakerVms(context: HostContext): Promise<string[]> {
  if (!existsSync(CIBADMIN)) return [];
  const { output } = await runTool(context, [CIBADMIN, "--query", "--xpath", CONFIG_FILES], OPTIONS);
  // A single match is the root itself.
  const pairs = readXml(output)?.ownerDocument?.getElementsByTagName("nvpair") ?? [];
  const files = [...pairs].map((pair) => attribute(pair, "value"));
  if (files.length === 0) return [];
  // The files may be on a mount that hangs, so another process reads them. It ends each with a NUL.
  const texts = await runTool(context, ["grep", "-ahz", "", "--", ...files], OPTIONS);
  const names = [];
  for (const xml of texts.output.split("\0")) {
    names.push(textAt(readXml(xml), "name"));
    // This process also renews the gates.
    await yieldToEventLoop();
  }
  return names.filter((name) => name !== "");
}
