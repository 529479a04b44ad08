/** Reason codes of the config-distributor, which runs the config store. */
import type { DecisionTable } from "./table.ts";

export const CONFIG_DECISIONS = {
  INIT: {
    weight: "detail",
    rule: "`quorate init` wrote the first configuration.",
    otherwise: "Without `quorate init`, or an existing cluster to join, a node has no configuration.",
  },
  RECOVERED: {
    weight: "notable",
    rule: "A node whose state directory is damaged runs on the files that are intact, and fetches the rest from other nodes.",
    otherwise: "If the state directory had been intact, nothing would have been fetched.",
  },
  CAUGHT_UP: {
    weight: "notable",
    rule: "A node that was away while the node list changed takes the newest configuration from any node of the cluster. It counts as stored only when the master has it too.",
    otherwise:
      "If the node had been there at the time of the change, it would have had that configuration already.",
  },
  COMMITTED: {
    weight: "notable",
    rule: "A configuration that a quorum has stored is committed: it cannot be lost any more.",
    otherwise: "If fewer nodes had stored it, it would not be committed yet.",
  },
  CERTIFICATE_REPLACED: {
    weight: "notable",
    rule: "The master replaces the certificate that all hosts share when a node has left the node list or the hosts' keys were rotated, because its key could pose as the console.",
    otherwise:
      "If a member had the common key, or could not read its certificate, the certificate would not have been replaced yet.",
  },
  MASTERSHIP_STICKS: {
    weight: "notable",
    rule: "A new master takes over the highest priority, so that the role stays where it is.",
    otherwise: "If it had had the highest priority already, the configuration would not have changed.",
  },
  READMISSION: {
    weight: "notable",
    rule: "Nodes that lost their stored votes get them back with a new version of the configuration. Its content is unchanged.",
    otherwise: "If no node had lost its votes, there would be no new version.",
  },
  VM_RECORDS_COMMITTED: {
    weight: "notable",
    rule: "When the hosts that are present have no quorum by themselves, a VM command is committed with a new version of the configuration. Its content is unchanged.",
    otherwise: "If hosts with a majority of all votes had been present, there would be no new version.",
  },
  STICKINESS_FAILED: {
    weight: "notable",
    rule: "A new master takes over the highest priority, so that the role stays where it is. It tries until that succeeds.",
    otherwise: "If the configuration could have been edited, the priority would have been changed at once.",
  },
  RESTAMPED: {
    weight: "detail",
    rule: "A new master first has the newest configuration stored by a quorum again. Until then no change is accepted.",
    otherwise: "If the same master had continued, that would not have been necessary.",
  },
  REPAIRED: {
    weight: "notable",
    rule: "A damaged configuration is replaced by the same version from another node.",
    otherwise: "If the file had been intact, it would have been kept.",
  },
  CONFIG_FORKED: {
    weight: "important",
    rule: "Two different configurations have the same version. Quorate never guesses which one is right.",
    otherwise: "If all nodes had been set up from the same file, this would not have happened.",
  },
  DIGEST_MISMATCH: {
    weight: "important",
    rule: "A configuration with a wrong checksum is refused.",
    otherwise: "If it had arrived intact, it would have been accepted.",
  },
  FOREIGN_CLUSTER: {
    weight: "important",
    rule: "A configuration of another cluster is refused.",
    otherwise: "With the right `cluster_name` it would have been accepted.",
  },
  NOT_HONOURED: {
    weight: "important",
    rule: "A configuration is refused when it asks for something that Quorate does not do and that would be dangerous to ignore.",
    otherwise: "Without that key the configuration would have been accepted.",
  },
  NOT_LISTED: {
    weight: "important",
    rule: "A node does not accept a configuration whose node list lacks it, unless it comes from the master and is not older than the one in force.",
    otherwise: "If its node list had contained this node, the configuration would have been accepted.",
  },
  VERSION_MISMATCH: {
    weight: "important",
    rule: "A configuration is refused when the `config_version` in the file is not the version under which it was sent.",
    otherwise: "With the right number in the file it would have been accepted.",
  },
  FILE_BROKEN: {
    weight: "notable",
    rule: "The file in /etc/quorate has an error and is not used. The running configuration stays in force.",
    otherwise: "Without the error, the file could become the next version.",
  },
  FILE_OFFERED: {
    weight: "notable",
    rule: "The file in /etc/quorate differs from the running configuration. It does not become the next version until you say so.",
    otherwise: "`quorate config apply FILE` puts it in force.",
  },
  FILE_UNREADABLE: {
    weight: "notable",
    rule: "The file in /etc/quorate cannot be read. The running configuration stays in force.",
    otherwise: "If the file could be read, it would be compared with the running configuration.",
  },
  FILE_NOT_WRITTEN: {
    weight: "notable",
    rule: "The file in /etc/quorate is kept up to date as long as nobody has edited it.",
    otherwise: "If the directory had accepted the file, it would be up to date.",
  },
  STORE_RECOVERED: {
    weight: "notable",
    rule: "A configuration counts as stored only when it is on disk. The disk accepts it again.",
    otherwise: "If the disk still refused writes, this node could not store any new version.",
  },
  EVALUATOR_SILENT: {
    weight: "notable",
    rule: "Without the process quorum-evaluator no configuration can be committed.",
    otherwise: "If quorum-evaluator had answered, changes would be accepted.",
  },
  REGISTER_BEHIND: {
    weight: "notable",
    rule: "A node that lacks the newest configuration asks the others for it until it has it.",
    otherwise: "If the node had had it already, it would not have asked.",
  },
  operator_apply: {
    weight: "notable",
    rule: "A change that an operator makes is in force when a quorum has stored it as the next version.",
    otherwise: "Without that command the configuration would not have changed.",
  },
  operator_restore: {
    weight: "notable",
    rule: "An earlier configuration is restored by committing its content as the next version.",
    otherwise: "Without that command the configuration would not have changed.",
  },
  operator_restore_backup: {
    weight: "notable",
    rule: "Restoring a backup adds the settings that the running configuration lacks, and changes no others.",
    otherwise: "Without that command the configuration would not have changed.",
  },
  operator_witness: {
    weight: "notable",
    rule: "An operator added or removed the witness.",
    otherwise: "Without that command the configuration would not have changed.",
  },
  operator_rename: {
    weight: "notable",
    rule: "A VM that is renamed gets its new name in every group and rule.",
    otherwise: "If no group or rule had named the VM, the configuration would not have changed.",
  },
  operator_rules: {
    weight: "notable",
    rule: "The rules and groups of VMs are part of the configuration, so a command that changes them commits a version.",
    otherwise: "Without that command the configuration would not have changed.",
  },
  operator_set: {
    weight: "notable",
    rule: "A change that an operator makes is in force when a quorum has stored it as the next version.",
    otherwise: "Without that command the configuration would not have changed.",
  },
  operator_keys: {
    weight: "notable",
    rule: "A change that an operator makes is in force when a quorum has stored it as the next version.",
    otherwise: "Without that command the configuration would not have changed.",
  },
  operator_prio: {
    weight: "notable",
    rule: "A change that an operator makes is in force when a quorum has stored it as the next version.",
    otherwise: "Without that command the configuration would not have changed.",
  },
  operator_storage_test: {
    weight: "notable",
    rule: "Reservations fence a LUN only after a test has shown that its array refuses a preempted host.",
    otherwise: "Without that command the LUN's VMs would need a power device or a watchdog to fail over.",
  },
  operator_token: {
    weight: "notable",
    rule: "The configuration lists who may use the console from other computers. It has only a fingerprint of each access token.",
    otherwise: "Without that command the configuration would not have changed.",
  },
  operator_drain: {
    weight: "important",
    rule: "A drained host gets no VMs, and is master only if no other host can be. It ends at the time that was given, or with `quorate node undrain`.",
    otherwise: "Without that command the host would have kept its VMs.",
  },
  operator_undrain: {
    weight: "important",
    rule: "The host takes VMs again, and may become master again.",
    otherwise: "Without that command the drain would have ended at the time that was given.",
  },
  operator_arm: {
    weight: "important",
    rule: "An operator switched automatic failover on again.",
    otherwise: "Without that command it would have come back at the time that was given.",
  },
  operator_disarm: {
    weight: "important",
    rule: "An operator switched automatic failover off for a while. It comes back automatically.",
    otherwise: "Without that command automatic failover would have stayed on.",
  },
  UNSAFE: {
    weight: "notable",
    rule: "A change that could cost the cluster its quorum is refused.",
    otherwise: "Smaller changes, one after the other, would have been accepted; the message says how.",
  },
} as const satisfies DecisionTable;
