import { readFileSync } from "node:fs";

/** Returns an empty string if the file is missing or unreadable. */
export function readTextOrEmpty(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
