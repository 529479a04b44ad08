/**
 * Asks libvirt whether it accepts a definition. `define` has no dry run, and `domxml-to-native` also needs the VM's
 * secrets and devices. So the definition gets a name that libvirt refuses, which it checks after all the rest.
 */
import { printable, QuorateError } from "@quorate/contracts";
import { serialQueue } from "@quorate/contracts/jobs";
import { children } from "../definition/disk-layers.ts";
import { domainText, parseDomain } from "../definition/parse-domain.ts";
import type { HostResources } from "../hypervisor/host-resources.ts";
import { unanswered, virsh } from "../hypervisor/virsh.ts";
import { withFile } from "../hypervisor/with-file.ts";
import { persistentDefinition } from "../persistent/persistent-definition.ts";
import type { HostContext } from "../tools/host-context.ts";
import { requirementsOf } from "./requirements.ts";
import { EMPTY_DOMAIN } from "./start-checks.ts";

/** libvirt refuses the line break. If it ever did not, it could not store a file with so long a name. */
const REFUSED_NAME = `${"quorate-check".padEnd(256, "-")}\n-`;
/** It includes the wait for earlier checks, and leaves `vm define` the time to commit. */
const LIMIT_MS = 8000;

/** Returns `HostResources.rejection`. The checks run one at a time, because many VMs may be defined at once. */
export function definitionChecker(
  context: HostContext,
  uri: string,
  check: HostResources["check"],
): HostResources["rejection"] {
  const enqueue = serialQueue();
  return async (stored) => {
    const deadlineMs = performance.now() + LIMIT_MS;
    const rejection = await enqueue(async () => {
      const refusal = await refusalOf(context, uri, persistentDefinition(stored), deadlineMs);
      if (refusal.includes("invalid char in name")) return null;
      // libvirtd answers in the host's language, so a valid definition shows how it refuses the name.
      return refusal === (await refusalOf(context, uri, EMPTY_DOMAIN, deadlineMs)) ? null : refusal;
    });
    if (rejection === null) return null;
    // Another host may have the emulator, machine type or firmware that this one lacks.
    const ofPlatform = [...requirementsOf(stored)].filter(([, requirement]) => "platform" in requirement);
    const verdicts = await check(new Map(ofPlatform));
    return verdicts.values().some(({ has }) => !has) ? null : rejection;
  };
}

async function refusalOf(
  context: HostContext,
  uri: string,
  xml: string,
  deadlineMs: number,
): Promise<string> {
  const timeoutMs = Math.ceil(deadlineMs - performance.now());
  if (timeoutMs <= 0) throw unanswered("define", LIMIT_MS);
  const domain = parseDomain(xml, "the definition");
  for (const name of children(domain, "name")) name.textContent = REFUSED_NAME;
  try {
    return await withFile(domainText(domain), (path) => virsh(context, { uri, timeoutMs }, ["define", path]));
  } catch (error) {
    const isAnswer = error instanceof QuorateError && error.code !== "HYPERVISOR_DOWN";
    const refusal = isAnswer ? /Failed to define domain from \S+ (.*)/.exec(error.message)?.[1] : undefined;
    if (refusal === undefined) throw error;
    return printable(refusal.replace(/\.?$/, "."));
  }
}
