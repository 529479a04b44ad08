/** Keeps stored definitions in line with the storage settings of the cluster's configuration. */
import { readDefinition } from "../definition/read-definition.ts";
import { STORAGE_KINDS } from "./kinds.ts";
import type { StorageConfig } from "./storage-kind.ts";

/** Whether `applyStorageConfig` may change this definition. It does not parse the XML. */
export function dependsOnStorageConfig(xml: string): boolean {
  return STORAGE_KINDS.some((kind) => kind.dependsOnConfig?.(xml) === true);
}

/** Returns unchanged XML byte for byte. Throws QuorateError DEFINITION_BROKEN. */
export function applyStorageConfig(xml: string, config: StorageConfig): string {
  const failsOver = (each: string) => readDefinition(each, "the definition").obstacles.length === 0;
  return STORAGE_KINDS.reduce(
    (before, kind) =>
      kind.dependsOnConfig?.(before) === true
        ? (kind.applyConfig?.(before, config, failsOver) ?? before)
        : before,
    xml,
  );
}
