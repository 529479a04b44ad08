import { lackWithRemedy, replicateNotes } from "@quorate/queries";
import type { UnmetRequirement } from "@quorate/contracts";

/** What an administrator should know about a definition that was accepted. */
export interface DefinitionNotes {
  readonly vm: string;
  /** Why an expired lease does not fence the VM. With any, it is not relocated merely because its host is silent. */
  readonly obstacles: readonly string[];
  /** Whether it has local disks that can be replicated. */
  readonly replicable?: boolean | undefined;
  /** What the previous VM of that name had and the new definition lacks, such as its UUID or a disk. */
  readonly replaces?: readonly string[] | undefined;
  /** What the VM would lose if another host started it, such as a CD or a USB device. */
  readonly elsewhere?: readonly string[] | undefined;
  readonly warnings?: readonly string[] | undefined;
  /** What the VM needs and some host does not offer. */
  readonly lacking?: readonly UnmetRequirement[] | undefined;
}

export function definitionNotes(notes: DefinitionNotes): string[] {
  const { vm, obstacles, replicable, elsewhere = [], lacking = [], warnings = [], replaces = [] } = notes;
  return [
    ...(replaces.length === 0
      ? []
      : [`warning: this replaces the VM of that name, which had ${replaces.join(" and ")}`]),
    ...obstacles.map((obstacle) => `not relocatable by lease: ${obstacle}`),
    ...replicateNotes({ vm, obstacles, replicable }),
    ...lacking.map(lackWithRemedy),
    ...warnings.map((warning) => `warning: ${warning}`),
    ...elsewhere.map((note) => `on another host: ${note}`),
  ];
}

/** Formats the notes as indented lines, to be printed below the VM's name. */
export function notesText(notes: DefinitionNotes): string {
  return definitionNotes(notes)
    .map((note) => `  ${note}\n`)
    .join("");
}
