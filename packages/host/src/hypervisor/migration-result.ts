/** The two proofs that the source of a live migration will never run again (ADR 97). */
import { readFileSync, watch } from "node:fs";
import { join } from "node:path";
import { attribute, descendant, readFirstChildren } from "../definition/xml-elements.ts";
import type { HostContext } from "../tools/host-context.ts";
import { runTool } from "../tools/run-tool.ts";
import type { MigrationResult } from "./hypervisor.ts";

const COMPLETED = "completed";
const RECORD_RESULT = `exec 9>"$0" && flock 9 && "$@" >/dev/null && echo ${COMPLETED} >&9`;
const STILL_LOCKED = 3;

/** A tool that runs in the returned context locks `file` and records its success in it, even if this process has died. */
export function recordingResult(context: HostContext, file: string): HostContext {
  return { ...context, commandPrefix: ["sh", "-c", RECORD_RESULT, file, ...(context.commandPrefix ?? [])] };
}

/** Waits up to a second for the end of the tool. */
export async function readResult({ nowUs }: HostContext, file: string): Promise<MigrationResult> {
  const command = [
    "flock",
    "--timeout",
    "1",
    "--conflict-exit-code",
    String(STILL_LOCKED),
    file,
    "cat",
    file,
  ];
  const { exitCode, output } = await runTool({ nowUs }, command);
  if (exitCode === STILL_LOCKED) return "running";
  return output.trim() === COMPLETED ? "completed" : "failed";
}

/**
 * Whether a status file has the phase in which libvirt has the target's answer, and kills the source, even after a restart of
 * its daemon. The format is private to libvirt. If it changes, nothing matches, and the caller waits for virsh.
 */
export function isConfirmed(status: string): boolean {
  const job = descendant(readFirstChildren(status, "domstatus", "domain "), "job");
  return attribute(job, "async") === "migration out" && attribute(job, "phase") === "confirm3";
}

/** Calls back when the domain's status file `isConfirmed`. That phase is short and may be missed. Returns a function that ends the watch. */
export function watchConfirmation(directory: string, name: string, confirmed: () => void): () => void {
  const check = (file: string) => {
    try {
      return isConfirmed(readFileSync(join(directory, file), "utf8"));
    } catch {
      return false;
    }
  };
  try {
    const watcher = watch(directory, { persistent: false }, (_event, file) => {
      if (file !== `${name}.xml` || !check(file)) return;
      watcher.close();
      confirmed();
    });
    watcher.on("error", () => watcher.close());
    return () => watcher.close();
  } catch {
    return () => {};
  }
}
