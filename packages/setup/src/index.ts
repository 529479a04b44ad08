export { chooseActor } from "./actor.ts";
export { type ConnectProbe, connectProbeScript, readConnectProbe } from "./call-probe.ts";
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
} from "./change-scripts.ts";
export { checkCluster, type Unanswered } from "./check.ts";
export { cutScript, UNCUT_SCRIPT } from "./cut-script.ts";
export { evaluateSpec } from "./cluster.ts";
export type { HostFacts, HostInterface } from "./facts.ts";
export { probeScript, readProbe } from "./link-probe.ts";
export { suggestedToken, linkFindings, type Probed } from "./links.ts";
export { readInspection } from "./look.ts";
export { type InspectionOptions, inspectionScript } from "./look-script.ts";
export { newcomerScript, nodeScript, readNewcomer, readNode } from "./join-probe.ts";
export { type VmPlan, readVmPlan } from "./machine-plan.ts";
export { addressesFor, clusterOf, hostOf, type Member, type RunningCluster } from "./members.ts";
export { type ChangePlan, type ChangeStep, type NodeChange, planChange } from "./node-change.ts";
export { interfaceWith } from "./network.ts";
export { type ClusterPorts, portsOf, DEFAULT_CLUSTER_PORTS } from "./ports.ts";
export { SHELL_START, shellVariables, shellWord } from "./shell-words.ts";
export {
  UPLOAD_PACKAGE_SCRIPT,
  INSTALL_SCRIPT,
  installStoredScript,
  SAVE_PACKAGE_SCRIPT,
  toDirectoryScript,
  AWAIT_ROLLING_RESTART_SCRIPT,
} from "./package-scripts.ts";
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
} from "./step-scripts.ts";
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
export type { Cluster, Finding, GivenFile, Hosts, ClusterSpec, HostSpec } from "./wish.ts";
