import { guards, seedsOf } from "./mutation.ts";

/** Guards that decide which host is better connected to the network of the cluster address. */
export const REACH = guards({
  "role-goes-where-it-is-reached": {
    rule: "A master that other hosts cannot reach on the network of the address hands over to a host that they can reach.",
    edits: [
      {
        file: "packages/core-quorum/src/election.ts",
        find: "const apart = report.able.ok ? apartFrom(state) : null;",
        replace: "const apart = report.able.ok ? null : apartFrom(state);",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("address-port-silent", 12)],
  },
  "parting-lasts-first": {
    rule: "Hosts count as separated on a network only after 0.3 T, so that the failure of the whole switch causes no handover.",
    edits: [
      {
        file: "packages/core-membership/src/reach.ts",
        find: "if (nowUs < sinceUs + state.config.timing.partitionDelayUs) {",
        replace: "if (nowUs < sinceUs) {",
      },
    ],
    breaks: "liveness",
    attempts: [seedsOf("address-switch-gone", 30)],
  },
});
