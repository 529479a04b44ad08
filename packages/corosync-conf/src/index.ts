export type { Diagnostic, Position, Severity } from "./diagnostic.ts";
export { formatDiagnostic } from "./diagnostic.ts";
export type { ConfDocument, ConfEntry, ConfKeyValue, ConfSection, ParseResult } from "./syntax/document.ts";
export { spanMs } from "./values/durations.ts";
export type { ConfPath, PathStep } from "./edit/edit.ts";
export { setConfigVersion, setDisarmedUntil, setValue } from "./edit/edit.ts";
export { addConsoleToken, removeConsoleToken, setConsoleTokens } from "./edit/console.ts";
export { addGroup, removeGroup } from "./edit/groups.ts";
export { addLuns } from "./edit/luns.ts";
export {
  addNode,
  changeExpectedVotes,
  type NewNode,
  removeNode,
  setNodeVotes,
  withNodesOf,
} from "./edit/nodes.ts";
export {
  setHostKeys,
  setMaintenanceUntil,
  setNodePrio,
  swapPrioWithHighest,
  withHostKeysOf,
} from "./edit/prio.ts";
export { withMissingSettings } from "./edit/restore.ts";
export { addToRing, removeRing } from "./edit/rings.ts";
export {
  removeVmRules,
  renameVmInRules,
  setMachinesKeys,
  setVmRules,
  vmRuleTexts,
  vmsWithSection,
} from "./edit/vm-rules.ts";
export type { KeyChanges } from "./edit/vm-sections.ts";
export { setWitness, witnessText } from "./edit/witness.ts";
export {
  revisionDigest,
  HOSTS_FILE,
  hostConfig,
  readHostConfig,
  readSentRevision,
} from "./host-config.ts";
export { hostsResolver } from "./hosts-file.ts";
export type { ReadConfig, ReadOptions, ReadResult, RefusedConfig } from "./validate/validate.ts";
export { readClusterConfig, refusalError } from "./validate/validate.ts";
export { editDistance, nearestWord } from "./nearest-word.ts";
export { CONFIG_REFERENCE, REFERENCE_SECTIONS } from "./reference/reference.ts";
export type { KeyUse, ReferenceKey, ReferenceSection } from "./reference/types.ts";
export type { RenderedCheck } from "./render-check.ts";
export { dangerousEntries, renderCheck } from "./render-check.ts";
export type { ShownValue } from "./render-show.ts";
export { renderShow, shownValues } from "./render-show.ts";
export { changesBetween, prioPath, type SettingChange, type Settings, settingsOf } from "./settings.ts";
export { parseDocument, printDocument } from "./syntax/parser.ts";
export type { Timing } from "./timing.ts";
export { outlivesRestart, timingOf } from "./timing.ts";
export { bareWord } from "./values/pasted-text.ts";
export { asSentence, durationText, valueForFile } from "./values/typed-value.ts";
