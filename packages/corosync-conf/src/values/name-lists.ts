import { joinVmNames, splitVmNames, VmIdSchema } from "@quorate/contracts";
import { type CheckedValue, clipped, quoted, refused } from "./checked-value.ts";

const AS_LISTED =
  "write names as `quorate vm list` shows them: letters, digits, and _ . + - only; in quotes if they have blanks";

/** The VM that the value of `machines.vm.name` means. Quotes are optional, because the value is a single name. */
export function vmNameIn(text: string): string {
  return /^(["'])(.*)\1$/.exec(text)?.[2] ?? text;
}

/** The VMs that the value of `machines.group.members` means. */
export function membersIn(text: string): string[] {
  const listed = splitVmNames(text);
  // A group of one VM has no effect, so one pair of quotes around everything encloses the list.
  return listed.length === 1 ? splitVmNames(listed.join()) : listed;
}

export function checkVmName(key: string, text: string): CheckedValue {
  const value = vmNameIn(text);
  if (isVmName(value)) return { ok: true, value };
  const remedy = "write the name of one VM, as `quorate vm list` shows it";
  return refused(`"${key}" is ${quoted(text)}, which no VM can be called`, remedy);
}

export function checkVmNames(key: string, text: string): CheckedValue {
  const names = [...new Set(splitVmNames(text))];
  const impossible = names.length === 0 ? text : names.find((name) => !isVmName(name));
  if (impossible === undefined) return { ok: true, value: joinVmNames(names) };
  return refused(`"${key}" has ${quoted(impossible)}, which no VM can be called`, AS_LISTED);
}

/** An impossible name is only a warning here, because released versions accept it. */
export function checkMembers(key: string, text: string): CheckedValue {
  const names = membersIn(text);
  const impossible = names.find((name) => !isVmName(name));
  const value = joinVmNames(names);
  if (impossible === undefined) return { ok: true, value };
  const what = `"${key}" has "${clipped(impossible)}", which no VM can be called: the rule does not hold it`;
  return { ok: true, value, warning: { what, remedy: AS_LISTED } };
}

/** The nodes are looked up later, when the node list has been read. */
export function checkNodeNames(key: string, text: string): CheckedValue {
  const names = splitVmNames(text);
  if (names.length > 0 && !/\s#/.test(text)) return { ok: true, value: joinVmNames(names) };
  return refused(`"${key}" cannot be ${quoted(text)}`, "write the ids or names of nodes");
}

function isVmName(name: string): boolean {
  return VmIdSchema.safeParse(name).success;
}
