/** How membership gives up root, and gets by without it (ADR 99). */
import { QuorateError, type RootTask, RootTaskSchema, rootTaskSubject } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { flushCompileCache } from "node:module";
import {
  type Account,
  type Bus,
  dropPrivileges,
  type HostKey,
  readMembershipKeys,
  readNodeFile,
  reserveCrashRecording,
  type ServiceContext,
} from "@quorate/runtime";
import type { IncarnationFile } from "./incarnation-file.ts";

/** `quorate keys rotate` waits a little longer. */
const NEW_KEY_LIMIT_MS = 1400;
const NEW_KEY_POLL_MS = 20;

/** Call this before anything has been read from the network. */
export function giveUpRoot(account: Account, context: ServiceContext, incarnations: IncarnationFile): void {
  incarnations.keepOpen();
  reserveCrashRecording(context);
  flushCompileCache();
  dropPrivileges(account);
}

export function askRoot(bus: Bus, task: RootTask): void {
  bus.publish(rootTaskSubject(bus.clusterName, bus.nodeId), RootTaskSchema, task);
}

/** Returns this host's keys, of which the newest is not in the node list. Throws QuorateError REQUEST_TIMEOUT. */
export async function keysWithNewOne(
  bus: Bus,
  runDir: string,
  isListed: (name: string) => boolean,
): Promise<HostKey[]> {
  askRoot(bus, { kind: "renew-key" });
  let own: HostKey[] = [];
  const hasNewOne = () => {
    own = readMembershipKeys(runDir)?.own ?? [];
    return own.slice(-1).some(({ name }) => !isListed(name));
  };
  if (await poll(hasNewOne, { everyMs: NEW_KEY_POLL_MS, limitMs: NEW_KEY_LIMIT_MS })) return own;
  const hint = "Try again. If it fails again, run on that host: quorate log config-distributor";
  throw new QuorateError("REQUEST_TIMEOUT", `Node ${bus.nodeId} has not made a new key in time.`, hint);
}

/** Whether the supervisor now starts membership as another user, so that only a restart gives it a login. */
export function isOtherUserExpected(runDir: string, { uid, gid }: Account): boolean {
  try {
    const expected = readNodeFile(runDir).users?.membership;
    return expected?.uid !== uid || expected.gid !== gid;
  } catch {
    return false;
  }
}
