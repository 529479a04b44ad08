/** Reads a package's fields without dpkg or rpm, which an administrator's laptop may not have. */
import { readFileSync } from "node:fs";
import { QuorateError } from "@quorate/contracts";
import { debFields } from "./deb-fields.ts";
import { rpmFields } from "./rpm-fields.ts";

export interface PackageFile {
  file: string;
  format: string;
  version: string;
  architecture: string;
  features: string[];
}

const BUILD_HINT = "Name Quorate's package. In a checkout `npm run package` creates it in dist.";

/** Throws QuorateError USAGE if the file is missing or is not a Quorate package. */
export function readPackage(file: string): PackageFile {
  let bytes: Buffer;
  try {
    bytes = readFileSync(file);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const what = code === "ENOENT" ? `There is no ${file}.` : `${file} cannot be read: ${code}.`;
    throw new QuorateError("USAGE", what, BUILD_HINT);
  }
  const { name, ...fields } = debFields(bytes) ?? rpmFields(bytes) ?? { name: "" };
  if (name === "quorate" && "version" in fields) return { file, ...fields };
  throw new QuorateError("USAGE", `${file} is not a package of Quorate, or is incomplete.`, BUILD_HINT);
}
