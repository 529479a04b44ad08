import { type FeatureInUse, quotedForShell, vmRuleSettings, type VmsConfig } from "@quorate/contracts";

/** With more commands than this, editing the file is quicker. */
const COMMANDS_MAX = 6;

/** An older version accepts these keys with a warning, so nothing but this check would stop a downgrade. */
export function vmRulesInUse(machines: VmsConfig | undefined): FeatureInUse[] {
  const { rules, softGroups: groups, keys: settings } = vmRuleSettings(machines);
  const keys = settings.map(([key]) => key);
  const parts = [
    ...(rules.length === 0 ? [] : ["sections vm"]),
    ...(groups.length === 0 ? [] : ["groups with strict: no"]),
    ...keys,
  ].join(", ");
  if (parts === "") return [];
  const commands = () => [
    ...rules.map(({ vm }) => `quorate vm policy ${quotedForShell(vm)} --clear-rules`),
    ...groups.map(({ members }) => `quorate group remove ${members.map(quotedForShell).join(" ")}`),
    ...(keys.length === 0
      ? []
      : [`quorate config set ${keys.map((key) => `machines.${key}=default`).join(" ")}`]),
  ];
  const remedy =
    rules.length + groups.length > COMMANDS_MAX
      ? "Delete them from the output of `quorate config show`, and put that in force with `quorate config apply FILE`."
      : `Remove them: ${commands().join(" && ")}`;
  return [{ feature: "vm-rules", message: `The configuration has rules for VMs (${parts}).`, remedy }];
}

/** 1.1.0 ignores a VM's own `shutdown_grace`, and would force its guest off earlier. */
export function shutdownGraceInUse(machines: Pick<VmsConfig, "rules"> | undefined): FeatureInUse[] {
  const vms = (machines?.rules ?? []).flatMap(({ vm, shutdownGraceMs }) =>
    shutdownGraceMs === undefined ? [] : vm,
  );
  if (vms.length === 0) return [];
  const commands = vms.map((vm) => `quorate vm policy ${quotedForShell(vm)} --shutdown-grace default`);
  return [
    {
      feature: "safe-defaults",
      message: `These VMs have their own shutdown_grace: ${vms.join(", ")}.`,
      remedy: `Set the cluster's shutdown_grace long enough for all, and remove theirs: ${commands.join(" && ")}`,
    },
  ];
}
