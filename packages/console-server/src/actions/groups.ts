/** The actions that edit affinity and anti-affinity groups. A group is identified by its VMs. */
import { GroupLineSchema, isGroupMet, matchName, type VmLine } from "@quorate/queries";
import { z } from "zod";
import { FlagField, isSet, positional } from "./fields.ts";

const Text = z
  .string()
  .max(65_536)
  .regex(/^[^\0]*$/);
const Vms = z
  .union([z.array(Text).max(1000), Text])
  .refine((vms) => namesIn(vms).length > 0, "the name of a VM is needed")
  .describe("A list, or names with commas between them.");
const GROUP_FIELDS = { placement: GroupLineSchema.shape.placement, vms: Vms, soft: FlagField.optional() };

export const GROUP_ACTIONS = [
  z.strictObject({ action: z.literal("group.add"), ...GROUP_FIELDS }),
  z.strictObject({
    action: z.literal("group.change"),
    ...GROUP_FIELDS,
    from: Vms.describe("The VMs that the group has now."),
  }),
  z.strictObject({ action: z.literal("group.remove"), vms: Vms }),
] as const;
type GroupAction = z.infer<(typeof GROUP_ACTIONS)[number]>;

function namesIn(vms: string | string[]): string[] {
  const names = [vms].flat().flatMap((text) => text.split(",").map((name) => name.trim()));
  return [...new Set(names)].filter((name) => name !== "");
}

export function groupArguments(action: GroupAction): string[] {
  const vms = positional(...namesIn(action.vms));
  if (action.action === "group.remove") return ["group", "remove", ...vms];
  return ["group", "add", action.placement, ...(isSet(action.soft) ? ["--soft"] : []), ...vms];
}

/** Returns the removal that completes a change of a group's VMs, or null if they stay the same. */
export function removalAfter(action: GroupAction): GroupAction | null {
  if (action.action !== "group.change") return null;
  // The commands accept a name in another case, and would remove the very group that was just set.
  const setOf = (vms: string | string[]) => new Set(namesIn(vms).map((name) => name.toLowerCase()));
  const isSame = setOf(action.vms).symmetricDifference(setOf(action.from)).size === 0;
  return isSame ? null : { action: "group.remove", vms: action.from };
}

export function groupPreview(
  action: GroupAction,
  lines: readonly VmLine[],
): { effects: string[]; obstacles: string[] } {
  const known = lines.map(({ vm }) => vm);
  const members = [...new Set(namesIn(action.vms).map((name) => matchName(known, name) ?? name))];
  if (action.action === "group.remove")
    return { effects: [`The group of ${members.join(", ")} is removed.`], obstacles: [] };
  const { placement } = action;
  const where = placement === "apart" ? "on different hosts" : "on one host";
  const rule = isSet(action.soft)
    ? `should run ${where}. That never keeps a VM down.`
    : `must run ${where}. A VM stays down if that is not possible.`;
  const removal = removalAfter(action);
  return {
    effects: [
      `${members.join(", ")} ${rule}`,
      ...(removal === null ? [] : groupPreview(removal, lines).effects),
    ],
    obstacles: [
      ...(members.length < 2 ? ["A group needs at least two different VMs."] : []),
      ...members.filter((vm) => !known.includes(vm)).map((vm) => `Quorate manages no VM ${vm}.`),
      ...(isGroupMet({ placement, members }, lines)
        ? []
        : [`They do not run ${where} at present. To move them, rebalance afterwards.`]),
    ],
  };
}
