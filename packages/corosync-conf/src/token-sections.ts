import { type ConsoleToken, isLimitedToken } from "@quorate/contracts";
import type { ConfSection } from "./syntax/document.ts";

/** 1.1.0 reads an expiry and the role `vm-operator` only in a section of this name. */
export function tokenSectionName(token: ConsoleToken): string {
  return isLimitedToken(token) ? "limited_token" : "token";
}

/** The tokens in a section `console`, in the order of the file. */
export function tokenSections({ entries }: ConfSection): ConfSection[] {
  return entries
    .filter((entry) => entry.kind === "section")
    .filter(({ name }) => name === "token" || name === "limited_token");
}
