/** The console's page bundles this file, so it has no schema. */

/** Why a copy is `awaiting-restart` if it reports no failure. */
export const NEEDS_RESTART =
  "It was started on an earlier replication or outside Quorate, so it needs a restart.";
