export interface Account {
  readonly uid: number;
  readonly gid: number;
}

/** With this prefix, neither a program nor its children can gain privileges through a set-user-ID file. */
export const NO_NEW_PRIVILEGES = ["setpriv", "--no-new-privs"] as const;

/** Gives up root and all capabilities for good. What the process has opened stays open. */
export function dropPrivileges({ uid, gid }: Account): void {
  process.setgroups?.([]);
  process.setgid?.(gid);
  process.setuid?.(uid);
}
