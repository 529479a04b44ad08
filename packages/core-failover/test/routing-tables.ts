import { type RoutingChanges, type RoutingEntry, routingEntryText } from "@quorate/contracts";
import type { StepOutcome } from "../src/index.ts";

/** Quorate's routes and rules on the fake host, by their text. */
export class RoutingTables extends Map<string, RoutingEntry> {
  /** The kernel refuses to add or remove entries whose text contains this. */
  refused: string | null = null;
  /** How long a change takes. */
  takesUs = 0;

  change({ remove, add }: RoutingChanges): StepOutcome {
    const refusals: Record<string, string> = {};
    for (const entry of [...remove, ...add]) {
      const text = routingEntryText(entry);
      if (this.refused !== null && text.includes(this.refused)) refusals[text] = "refused";
      else if (add.includes(entry)) this.set(text, entry);
      else this.delete(text);
    }
    return { kind: "routes-seen", entries: [...this.values()], refusals };
  }
}
