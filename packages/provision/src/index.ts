export { chooseActor } from "./plan/actor.ts";
export { type ConnectProbe, connectProbeScript, readConnectProbe } from "./plan/probes/connect-probe.ts";
export {
  acceptKeyScript,
  applyScript,
  CLEAR_SCRIPT,
  readKeys,
  readKeysScript,
  recoverScript,
  rekeyScript,
  ROTATE_KEYS_SCRIPT,
  START_SCRIPT,
  STOP_SCRIPT,
} from "./plan/scripts/node-change.ts";
export { answerOf } from "./plan/check/without-ssh.ts";
export { checkCluster, type Unanswered } from "./plan/check/cluster.ts";
export { cutScript, UNCUT_SCRIPT } from "./plan/scripts/network-cut.ts";
export { saveNotifyFileScript } from "./plan/scripts/notify-file.ts";
export { evaluateSpec } from "./plan/cluster.ts";
export type { HostFacts, HostInterface } from "./plan/inspect/facts.ts";
export { probeScript, readProbe } from "./plan/probes/link-probe.ts";
export { suggestedToken, linkFindings, type Probed } from "./plan/probes/link-findings.ts";
export { readInspection, readJson } from "./plan/inspect/parse.ts";
export { type InspectionOptions, inspectionScript } from "./plan/inspect/script.ts";
export { newcomerScript, nodeScript, readNewcomer, readNode } from "./plan/probes/join-probe.ts";
export { type VmPlan, readVmPlan } from "./plan/check/vm-plan.ts";
export {
  addressesFor,
  clusterOf,
  hostOf,
  type Member,
  type RunningCluster,
  runningOn,
} from "./plan/members.ts";
export { type ChangePlan, type ChangeStep, type NodeChange, planChange } from "./plan/node-change.ts";
export { interfaceWith } from "./plan/network.ts";
export { type ClusterPorts, freePorts, portsOf, DEFAULT_CLUSTER_PORTS } from "./plan/ports.ts";
export { CHANGED_MEANWHILE, FAILURE_MARK, shellWord } from "./plan/scripts/shell.ts";
export {
  UPLOAD_PACKAGE_SCRIPT,
  INSTALL_SCRIPT,
  installStoredScript,
  SAVE_PACKAGE_SCRIPT,
  ALLOW_ENCRYPTION_SCRIPT,
  WITHDRAW_CLEAR_REPLICATION_SCRIPT,
  CLEAR_REPLICATION_SCRIPT,
  AWAIT_ROLLING_RESTART_SCRIPT,
} from "./plan/scripts/package.ts";
export { planRecovery, type Recovery, type RecoveryStep } from "./plan/recovery.ts";
export {
  hasAddressScript,
  readSshNames,
  SSH_NAMES_FILE,
  sshNamesOf,
  storeSshNamesScript,
} from "./plan/ssh-names.ts";
export { withDefaultRings, withoutFailedRings } from "./plan/rings/default-rings.ts";
export { describeRings } from "./plan/rings/describe.ts";
export { unusedNetworks } from "./plan/rings/unused.ts";
export { isBeingStarted, type Step, stepsLeft } from "./plan/steps.ts";
export {
  ownKeyScript,
  prepareScript,
  restartBusScript,
  reviveScript,
  type SecretFile,
  startScript,
} from "./plan/scripts/steps.ts";
export {
  planUpgrade,
  type Upgrade,
  type UpgradeStep,
  versionBefore,
  type HealthBaseline,
  healthBaseline,
  findRegression,
} from "./plan/upgrade.ts";
export { featuresBefore, lackingFeatures } from "./plan/lacking-features.ts";
export type { Cluster, Finding, GivenFile, Hosts, ClusterSpec, HostSpec } from "./plan/spec.ts";
export { createInvitation, type Invitation } from "./invite/listener.ts";
export { InviterMessageSchema, keepAlive, readMessages, send } from "./invite/protocol.ts";
export { fingerprintOf, formatTicket, readTicket, type Ticket } from "./invite/ticket.ts";
export { findingSentence, notesText, refusalError, reportLate } from "./plan/finding-text.ts";
export { type Batch, executePlan, type StepLabels } from "./ssh/execute-plan.ts";
export { HostSet, inspectHost, scriptError } from "./ssh/host-set.ts";
export { choosePackages, sendPackage } from "./ssh/install.ts";
export { findMembers, type Members, sshNameOf } from "./ssh/members.ts";
export { type PackageFile, readPackage } from "./ssh/package-file.ts";
export { storeSshNames } from "./ssh/ssh-names.ts";
export {
  Connections,
  type HostShell,
  outputOf,
  type ShellResult,
  SSH_FAILED,
  sshSettings,
} from "./ssh/ssh.ts";
export { waitForCluster } from "./ssh/wait-for-cluster.ts";
export { firewalledHosts, openPortsScript } from "./plan/firewall.ts";
export { selfTestOn } from "./ssh/self-test.ts";
export { hasLibvirt } from "./plan/vm-management.ts";
export { otherSecrets } from "./plan/other-secrets.ts";
