/** The users of the processes that read from the network (ADR 99). */
import { readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { z } from "zod";
import type { Account } from "./drop-privileges.ts";

const AccountSchema = z.object({ uid: z.int(), gid: z.int() });
export const UsersSchema = z.object({
  bus: AccountSchema,
  membership: AccountSchema,
  console: AccountSchema,
  relay: AccountSchema,
});
export type Users = z.infer<typeof UsersSchema>;

/**
 * Only the packages create named users. A container's would share their numbers with users of the host, so it takes
 * these, which follow the numbers of the VMs and of the storage probe.
 */
export const UNNAMED_IDS = {
  bus: 0x5000_0001,
  membership: 0x5000_0002,
  console: 0x5000_0003,
  relay: 0x5000_0004,
} as const;

export function findUsers(passwd = readFileSync("/etc/passwd", "utf8")): Users {
  const entries = passwd.split("\n").map((line) => line.split(":"));
  const find = (role: keyof Users): Account => {
    const [, , uid, gid] = entries.find(([name]) => name === `quorate-${role}`) ?? [];
    return { uid: Number(uid ?? UNNAMED_IDS[role]), gid: Number(gid ?? UNNAMED_IDS[role]) };
  };
  return { bus: find("bus"), membership: find("membership"), console: find("console"), relay: find("relay") };
}

/** Whether every user can list and enter this directory. A checkout may lie in a private one. */
export function isPublicDirectory(path: string, needed = 0o005): boolean {
  if ((statSync(path).mode & needed) !== needed) return false;
  return path === dirname(path) || isPublicDirectory(dirname(path), 0o001);
}
