/** The words about a VM that the console shares with the commands. Its page bundles them, so none may need Node. */
export { copyProblemOf } from "./copy-problems.ts";
export { healthText } from "./health.ts";
export { hostNetworkNotes, noOtherHostNotes, pendingNote, proofNeeded, relocatable } from "./notes.ts";
export { migrationText } from "./migration-text.ts";
export { offerNotes } from "./offers.ts";
export { replicateNotes } from "./replicate-hint.ts";
export { stateText } from "./state.ts";
export { verificationProblemOf, verificationText } from "./verification-texts.ts";
