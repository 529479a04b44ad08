import { DISKS } from "./disks.ts";
import { GATES } from "./gates.ts";
import { HEARTBEATS } from "./heartbeats.ts";
import { VM_GUARDS } from "./machines.ts";
import type { Mutation } from "./mutation.ts";
import { PROMISES } from "./promises.ts";
import { REACH } from "./reach.ts";
import { CONFIG_STORE_GUARDS } from "./register.ts";
import { STAYING } from "./staying.ts";
import { TWO_HOSTS_GUARDS } from "./two-hosts.ts";
import { UNPROTECTED } from "./unprotected.ts";
import { VIEWS } from "./views.ts";

/** All mutations that the simulator must catch. */
export const MUTATIONS: readonly Mutation[] = [
  ...PROMISES,
  ...VIEWS,
  ...CONFIG_STORE_GUARDS,
  ...GATES,
  ...HEARTBEATS,
  ...REACH,
  ...DISKS,
  ...TWO_HOSTS_GUARDS,
  ...VM_GUARDS,
  ...STAYING,
  ...UNPROTECTED,
];
