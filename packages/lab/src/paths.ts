import { join, resolve } from "node:path";

/** The checkout. */
export const ROOT = resolve(import.meta.dirname, "../../..");

/** The scripts that run in hosts, guests and probes. */
export const ASSETS = join(import.meta.dirname, "../assets");
