import { ADOPTION_GUARDS } from "./adoption.ts";
import { ATTACHED_NIC_GUARDS } from "./attached-nics.ts";
import { DISK_DOUBT_GUARDS } from "./disk-doubts.ts";
import { DISK_MOVE_GUARDS } from "./disk-moves.ts";
import { COMMAND_GUARDS } from "./commands.ts";
import { DISKS } from "./disks.ts";
import { EXTENSION_GUARDS } from "./extensions.ts";
import { FENCE_STATE_GUARDS } from "./fence-states.ts";
import { FULL_DISK_GUARDS } from "./full-disks.ts";
import { GATES } from "./gates.ts";
import { HEARTBEATS } from "./heartbeats.ts";
import { LEASE_GRACE_GUARDS } from "./lease-grace.ts";
import { VM_GUARDS } from "./vms.ts";
import type { Mutation } from "./mutation.ts";
import { ORDER_GUARDS } from "./orders.ts";
import { OWNER_GUARDS } from "./owners.ts";
import { OWNERSHIP_GUARDS } from "./ownership.ts";
import { PROMISES } from "./promises.ts";
import { REACH } from "./reachability.ts";
import { CONFIG_STORE_GUARDS } from "./config-store.ts";
import { STAYING } from "./relocation.ts";
import { LOST_CACHE_GUARDS } from "./lost-cache.ts";
import { MIGRATION_GUARDS } from "./migrations.ts";
import { REFUSAL_GUARDS } from "./refusals.ts";
import { REPLICATION_GUARDS } from "./replication.ts";
import { SLOW_STEP_GUARDS } from "./slow-steps.ts";
import { STORAGE_GUARDS } from "./storage.ts";
import { STORED_PROOF_GUARDS } from "./stored-proofs.ts";
import { TOOL_START_GUARDS } from "./tool-starts.ts";
import { TOOL_GUARDS } from "./tools.ts";
import { TWO_HOSTS_GUARDS } from "./two-hosts.ts";
import { UNCHANGED_MESSAGE_GUARDS } from "./unchanged-messages.ts";
import { UNPROTECTED } from "./unprotected.ts";
import { VIEWS } from "./views.ts";

/** Each group is one test file, so that an interrupted release run continues with the next one. */
export const MUTATION_GROUPS = {
  quorum: [...PROMISES, ...VIEWS, ...CONFIG_STORE_GUARDS, ...HEARTBEATS, ...DISKS, ...TWO_HOSTS_GUARDS],
  address: [...GATES, ...EXTENSION_GUARDS, ...REACH],
  vms: [
    ...VM_GUARDS,
    ...OWNERSHIP_GUARDS,
    ...ADOPTION_GUARDS,
    ...STAYING,
    ...UNPROTECTED,
    ...STORED_PROOF_GUARDS,
    ...LEASE_GRACE_GUARDS,
    ...FENCE_STATE_GUARDS,
    ...MIGRATION_GUARDS,
  ],
  storage: [...STORAGE_GUARDS, ...FULL_DISK_GUARDS, ...SLOW_STEP_GUARDS, ...DISK_MOVE_GUARDS],
  commands: [
    ...COMMAND_GUARDS,
    ...REFUSAL_GUARDS,
    ...ORDER_GUARDS,
    ...OWNER_GUARDS,
    ...UNCHANGED_MESSAGE_GUARDS,
  ],
  replication: [...REPLICATION_GUARDS, ...LOST_CACHE_GUARDS],
  tools: [...TOOL_GUARDS, ...TOOL_START_GUARDS, ...ATTACHED_NIC_GUARDS, ...DISK_DOUBT_GUARDS],
} satisfies Record<string, readonly Mutation[]>;

export const MUTATIONS: readonly Mutation[] = Object.values(MUTATION_GROUPS).flat();
