import type { Ballot, CarriedBallot } from "@quorate/contracts";

/** Without the text: every receiver gets the ballot itself, so nobody writes or reads one. */
type WithBallot = CarriedBallot & { readonly ballot?: Ballot };

/** As `carryBallot`. */
export function carry(ballot: Ballot): WithBallot {
  const { node, name, leaving, stored } = ballot;
  return { node, name, leaving, stored, text: "", ballot };
}

/** As `readBallot`. What it answers is shared: never change it. */
export function readCarried({ ballot }: WithBallot): Ballot {
  if (ballot === undefined) throw new Error("a carried ballot has lost what it says on its way");
  return ballot;
}
