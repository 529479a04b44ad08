export { cliOutput, collectHelp, helpSection } from "./help.ts";
