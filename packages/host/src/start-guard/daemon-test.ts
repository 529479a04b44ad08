/** Has libvirt's daemon execute one of Quorate's scripts, in a way that involves no domain (ADR 66). */
import { QuorateError } from "@quorate/contracts";
import { virsh } from "../hypervisor/virsh.ts";
import type { HostContext } from "../tools/host-context.ts";

const TIMEOUT_MS = 20_000;

export type TestResult =
  /** `failures` has the error of each further step that the script has tried in vain. */
  | { readonly outcome: "runs"; readonly failures: { readonly check?: string; readonly socket?: string } }
  | { readonly outcome: "denied"; readonly cause: string }
  | { readonly outcome: "unproven"; readonly cause: string; readonly hint?: string };

export type DaemonTest = (path: string) => Promise<TestResult>;

/** The daemon runs the script to ask it for its capabilities as an emulator, and returns its standard error. */
export function createDaemonTest(context: HostContext, uri: string): DaemonTest {
  return async (path) => {
    try {
      await virsh(context, { uri, timeoutMs: TIMEOUT_MS }, ["domcapabilities", "--emulatorbin", path]);
      return { outcome: "unproven", cause: `${uri} executes no programs` };
    } catch (error) {
      if (error instanceof QuorateError) return resultOf(error, path);
      throw error;
    }
  };
}

/** The daemon's own words are in the host's language, so this goes by the script's marks and by its path. */
function resultOf({ code, message, hint }: QuorateError, path: string): TestResult {
  const trimmed = (text: string) => text.replace(/^[:\s]+|[.\s]+$/g, "");
  const output = /quorate-runs(.*)/s.exec(message)?.[1];
  if (output !== undefined) {
    const socket = /quorate-connects\[(.*?)\]/.exec(output)?.[1];
    if (socket === undefined) return { outcome: "runs", failures: { check: trimmed(output) } };
    return { outcome: "runs", failures: socket === "" ? {} : { socket } };
  }
  // The daemon names the path once. Its child or the shell names it again if it cannot execute or read the file.
  const [, , cause] = message.split(path);
  return cause === undefined
    ? { outcome: "unproven", cause: trimmed(message), ...(code === "HYPERVISOR_DOWN" && { hint }) }
    : { outcome: "denied", cause: trimmed(cause) };
}
