export { chooseActor } from "./actor.ts";
export { type ConnectProbe, connectProbeScript, readConnectProbe } from "./probes/connect-probe.ts";
export {
  acceptKeyScript,
  applyScript,
  CHANGED_MEANWHILE,
  CLEAR_SCRIPT,
  readKeys,
  readKeysScript,
  recoverScript,
  rekeyScript,
  rotateKeysScript,
  START_SCRIPT,
  STOP_SCRIPT,
} from "./scripts/node-change.ts";
export { checkCluster, type Unanswered } from "./check/cluster.ts";
export { cutScript, UNCUT_SCRIPT } from "./scripts/network-cut.ts";
export { evaluateSpec } from "./cluster.ts";
export type { HostFacts, HostInterface } from "./inspect/facts.ts";
export { probeScript, readProbe } from "./probes/link-probe.ts";
export { suggestedToken, linkFindings, type Probed } from "./probes/link-findings.ts";
export { readInspection } from "./inspect/parse.ts";
export { type InspectionOptions, inspectionScript } from "./inspect/script.ts";
export { newcomerScript, nodeScript, readNewcomer, readNode } from "./probes/join-probe.ts";
export { type VmPlan, readVmPlan } from "./check/vm-plan.ts";
export { addressesFor, clusterOf, hostOf, type Member, type RunningCluster } from "./members.ts";
export { type ChangePlan, type ChangeStep, type NodeChange, planChange } from "./node-change.ts";
export { interfaceWith } from "./network.ts";
export { type ClusterPorts, portsOf, DEFAULT_CLUSTER_PORTS } from "./ports.ts";
export { SHELL_START, shellVariables, shellWord } from "./scripts/shell.ts";
export {
  UPLOAD_PACKAGE_SCRIPT,
  INSTALL_SCRIPT,
  installStoredScript,
  SAVE_PACKAGE_SCRIPT,
  toDirectoryScript,
  AWAIT_ROLLING_RESTART_SCRIPT,
} from "./scripts/package.ts";
export { planRecovery, type Recovery, type RecoveryStep } from "./recovery.ts";
export { hasAddressScript, sshNamesOf, storeSshNamesScript } from "./ssh-names.ts";
export { isBeingStarted, type Step, stepsLeft } from "./steps.ts";
export {
  FAILURE_MARK,
  ownKeyScript,
  prepareScript,
  reviveScript,
  type SecretFile,
  startScript,
} from "./scripts/steps.ts";
export {
  planUpgrade,
  type Upgrade,
  type UpgradeStep,
  versionBefore,
  type HealthBaseline,
  healthBaseline,
  findRegression,
} from "./upgrade.ts";
export { featuresBefore, lackingFeatures } from "./lacking-features.ts";
export type { Cluster, Finding, GivenFile, Hosts, ClusterSpec, HostSpec } from "./spec.ts";
