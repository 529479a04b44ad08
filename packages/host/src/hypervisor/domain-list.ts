import type { ListedDomain } from "@quorate/contracts";
import { linesOf } from "./virsh.ts";

const SEPARATOR = "quorate_next_list";
/** In quiet mode, virsh ends no echo with a newline. After an empty list, two separators therefore share a line. */
const SEPARATORS = new RegExp(`(?<=^(?:${SEPARATOR})*)${SEPARATOR}`, "m");
const UUID_LENGTH = 36;

/** One line for virsh, whose output `parseDomainList` reads. */
export const DOMAIN_LIST_COMMAND = ["--name", "--persistent", "--autostart", "--with-managed-save"]
  .map((option) => `list --all --uuid ${option}`)
  .join(`; echo ${SEPARATOR}; `);

export function parseDomainList(output: string): ListedDomain[] {
  const [all = [], ...selections] = output.split(SEPARATORS).map(linesOf);
  const [persistent, autostart, saved] = selections.map((uuids) => new Set(uuids));
  return all.map((line) => {
    const uuid = line.slice(0, UUID_LENGTH);
    return {
      ...{ name: line.slice(UUID_LENGTH).trim(), uuid },
      persistent: persistent?.has(uuid) === true,
      autostart: autostart?.has(uuid) === true,
      hasSavedState: saved?.has(uuid) === true,
    };
  });
}
