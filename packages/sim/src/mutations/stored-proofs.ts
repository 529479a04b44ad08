import { edit, guards, seedsOf } from "./mutation.ts";

const MASTER = "packages/core-vm/src/master";
const STORED = `${MASTER}/stored-proofs.ts`;
const CASES = [seedsOf("stored-proof-cases", 16)];

/** Guards for the proofs and departures that outlast a mastership (ADR 115). */
export const STORED_PROOF_GUARDS = guards({
  "stored-proof-is-revoked": {
    rule: "A stored proof is revoked before its host runs a VM again.",
    edits: [
      ...edit(
        STORED,
        "if (isSameJson(proofs, stored)) return;",
        "if (isRemoval || isSameJson(proofs, stored)) return;",
      ),
      ...edit(STORED, " || isOutdated(context, node, stored) ? undefined", " ? undefined"),
      ...edit(`${MASTER}/assignments.ts`, "storedProofsOf(context.state)[node] === undefined", "true"),
      ...edit("packages/core-vm/src/loop.ts", "Object.keys(storedProofsOf(this.#relocator))", "[]"),
    ],
    attempts: [seedsOf("proof-revoked", 20)],
    note: "The signs that the host has been back are removed too, because they cover the guard in most runs.",
  },
  "no-start-before-the-revocation": {
    rule: "A host gets no new instance while the cluster's records have an entry about it.",
    edits: edit(`${MASTER}/assignments.ts`, "storedProofsOf(context.state)[node] === undefined", "true"),
    attempts: CASES,
  },
  "no-migration-before-the-records": {
    rule: "A master that has not read the stored proofs begins no live migration.",
    edits: edit(`${MASTER}/move-targets.ts`, "if (!isDesiredRead(context)) return false;", ""),
    attempts: CASES,
  },
  "proof-is-announced-first": {
    rule: "A proof replaces only a committed entry, so that it cannot take effect after its host has returned.",
    edits: edit(
      STORED,
      "if (stored === undefined) return mayNeedProofs",
      'stored ??= "announced"; if (false) return mayNeedProofs',
    ),
    attempts: CASES,
  },
  "departure-spares-what-stayed": {
    rule: "A departure proves nothing about the VMs that it may have left running.",
    edits: edit(`${MASTER}/queries.ts`, "departed[node]?.includes(record.vm) === false", "departed[node]"),
    attempts: CASES,
  },
  "stored-proof-names-one-boot": {
    rule: "A stored proof does not hold for a host that has reported a later incarnation.",
    edits: edit(STORED, "reported > incarnation", "false"),
    attempts: CASES,
  },
  "stored-proof-ends-with-an-adoption": {
    rule: "A stored proof does not hold for a host with a placement that the proof does not name.",
    edits: edit(STORED, "!samePlacement(placements[vm], placement)", "false"),
    attempts: CASES,
  },
  "stored-proof-ends-with-a-heartbeat": {
    rule: "A stored proof ends when its host is heard.",
    edits: edit(STORED, "(state.heardAtUs[node] ?? 0) > masterState.sinceUs - state.config.tokenUs", "false"),
    attempts: CASES,
  },
  "no-stored-proof-beside-the-previous-release": {
    rule: "No proof is stored or used while a host runs 1.1.0, or is about to.",
    edits: edit(
      STORED,
      'import { mayHavePreviousRelease } from "./unprotected-marks.ts";',
      "const mayHavePreviousRelease = () => false;",
    ),
    attempts: CASES,
  },
});
