/** How a guest's health and its restarts are shown. */
import type { InstanceReport, Problem } from "@quorate/contracts";
import { quotedForShell } from "@quorate/contracts";
import type { Answer } from "@quorate/runtime";
import type { VmLine } from "./schema.ts";

type TableEntry = Extract<Answer<"failover-actuator", "machines">, { ok: true }>["table"][number];
type HealthFields = Pick<VmLine, "health" | "ends" | "restarts" | "resets" | "isCrashLoop" | "restartHold">;

/** The number of quick exits or resets from which a VM is in a crash loop. Two may be an administrator's doing. */
const CRASH_LOOP_FROM = 3;

/** `entry` and `blockedCode` are what the master says about a VM that should run. */
export function healthFields(
  state: string,
  instance: InstanceReport | undefined,
  entry: TableEntry | undefined,
  blockedCode: string | undefined,
): HealthFields {
  const { health, resets = 0 } = state === "running" || state === "migrating" ? (instance ?? {}) : {};
  const { ends = 0, restarts, restartHold } = entry ?? {};
  const isAtLimit = restarts !== undefined && [blockedCode, restartHold?.code].includes("VM_CRASH_LOOP");
  return {
    ...(health === undefined ? {} : { health }),
    ...(ends < CRASH_LOOP_FROM ? {} : { ends }),
    ...(restarts === undefined ? {} : { restarts }),
    ...(resets === 0 ? {} : { resets }),
    ...(isAtLimit || Math.max(ends, resets) >= CRASH_LOOP_FROM ? { isCrashLoop: true } : {}),
    ...(restartHold === undefined ? {} : { restartHold: restartHold.message }),
  };
}

/** Returns a word or two for a column. It is null for a VM whose guest is not watched or does not run. */
export function healthText({ health, isCrashLoop, rules, state }: VmLine): string | null {
  if (isCrashLoop === true) return "crash loop";
  if (health !== undefined) return health.state === "failing" ? "not ready" : health.state;
  return rules?.probe !== undefined && state === "running" ? "unknown" : null;
}

function crashLoopText({ ends, resets = 0, restarts }: HealthFields): string {
  if (ends !== undefined) return `has ended ${ends} times without running for a minute in between`;
  if (resets >= CRASH_LOOP_FROM) return `has panicked or hung and was reset ${resets} times within an hour`;
  return `has failed again after ${restarts} ${restarts === 1 ? "restart" : "restarts"} within an hour`;
}

/** `isExplained` means that the master's reason already calls it a crash loop. */
export function healthNotes(fields: HealthFields, isExplained: boolean): string[] {
  const { health, isCrashLoop, restartHold } = fields;
  const isFailing = health?.state === "failing" || health?.state === "failed";
  return [
    ...(isCrashLoop === true && !isExplained ? [`it is in a crash loop: it ${crashLoopText(fields)}`] : []),
    ...(isFailing ? [`its probe fails: ${health.why ?? "no answer"}`] : []),
    ...(restartHold === undefined ? [] : [restartHold.replace(/\.$/, "")]),
  ];
}

/** A VM with a health problem runs most of the time, so `status` does not list it as waiting. */
export function healthProblems(lines: readonly VmLine[]): Problem[] {
  return lines.flatMap((line): Problem[] => {
    const { vm, node, health, ends, restartHold } = line;
    const name = quotedForShell(vm);
    const facts = { vm, ...(node === null ? {} : { node }) };
    if (line.isCrashLoop === true) {
      const remedy = `Check the guest's console and its definition. How it ended: quorate why vm:${name}`;
      const message = `${vm} is in a crash loop: it ${crashLoopText(line)}.`;
      return [{ code: "machine_keeps_ending", message, facts: { vm, ...(ends && { ends }), remedy } }];
    }
    if (health?.state !== "failed" || line.wanted !== "running") return [];
    const message = `${vm} runs on node ${node}, but its probe fails: ${health.why ?? "no answer"}.`;
    const remedy = `Check the guest's console, and that its host reaches it. Its probe: quorate vm show ${name}`;
    const held = restartHold === undefined ? "" : ` ${restartHold}`;
    return [{ code: "guest_failed", message: message + held, facts: { ...facts, remedy } }];
  });
}
