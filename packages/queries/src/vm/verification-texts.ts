/** The words for the comparison of a VM's two copies. The console's page bundles this file. */
import { quotedForShell, type Verification, type VerificationProgress } from "@quorate/contracts";
import { localTime } from "../local-time.ts";
import { sizeText, timeLeftText } from "./copy-texts.ts";
import type { VmLine } from "./schema.ts";

/** A difference is often a few blocks, which `sizeText` would show as 1 MiB. */
export function exactSizeText(bytes: number): string {
  return bytes < 10 * 1024 ** 2 ? `${Math.ceil(bytes / 1024)} KiB` : sizeText(bytes);
}

/** Returns words that follow "the copies are". */
export function progressText({ isRepair, isWaiting, percent, remainingMs }: VerificationProgress): string {
  // A repair goes over its blocks twice, so a percentage would mislead.
  const done = isRepair ? "being repaired" : `being compared (${percent} %${timeLeftText(remainingMs)})`;
  return isWaiting ? `${done}, which waits until both are current` : done;
}

export function verificationText(verification: Verification): string {
  const { progress, failure } = verification;
  return [
    stateText(verification),
    ...(progress === undefined ? [] : [`they are ${progressText(progress)}`]),
    ...(failure === undefined ? [] : [`the last attempt failed: ${failure}`]),
  ].join("; ");
}

function stateText({ state, atMs = 0, differingBytes = 0, progress }: Verification): string {
  if (state === "new") return "the copies have not been compared yet";
  if (state === "equal") return `the copies were equal at ${localTime(atMs)}`;
  if (state === "different")
    return `the copies differed in ${exactSizeText(differingBytes)} at ${localTime(atMs)}`;
  if (state !== "unverified") return state;
  const text = "unverified: an earlier version of Quorate may have left holes in a copy";
  if (progress !== undefined) return text;
  return `${text}; the copies are compared automatically`;
}

/** The copy that the guest reads comes first, because keeping it changes nothing that the guest has seen. */
export function differenceRemedy({ vm, node, keeper, replication }: VmLine): string {
  const nodes = (replication?.copies ?? []).map((copy) => copy.node);
  const used = nodes.find((each) => each === (node ?? keeper)) ?? nodes[0];
  const other = nodes.find((each) => each !== used);
  const name = quotedForShell(vm);
  const stop = node === null ? "" : `\`quorate vm stop ${name}\` and then `;
  return `Either copy may be the damaged one. To keep the one on node ${other}, run ${stop}\`quorate vm repair ${name} --keep ${other}\`. To keep the one that the guest ${node === null ? "used last" : "uses"}: quorate vm repair ${name} --keep ${used}`;
}

/** Returns null unless the copies are known to differ, or could not be compared. */
export function verificationProblemOf(line: VmLine) {
  const { vm, replication } = line;
  const { state, differingBytes = 0, failure } = replication?.verification ?? {};
  if (state === "different")
    return {
      code: "copies_differ",
      message: `The two copies of ${vm} differ in ${exactSizeText(differingBytes)}, so the guest would find other data after a failover or a migration.`,
      remedy: differenceRemedy(line),
    } as const;
  if (failure === undefined) return null;
  return {
    code: "copies_not_compared",
    message: `The two copies of ${vm} could not be compared: ${failure}`,
    remedy: `Check the disks of both hosts (dmesg). Then: quorate vm verify ${quotedForShell(vm)}`,
  } as const;
}
