import { type Component, flatten } from "./component.ts";

/** Generates the file `copyright`, with Quorate's notice and those of everything that is bundled. */
export function copyright(components: readonly Component[]): string {
  const noted = flatten(components).filter(({ notice }) => notice !== undefined);
  return [
    "Quorate, high availability for virtual-machine hosts.",
    "Copyright 2026 the maintainers of Quorate. All rights reserved.",
    "",
    "It contains, each under its own licence as follows:",
    ...noted.map(({ name, version }) => `  ${name} ${version}`),
    ...noted.map(({ name, version, notice = "" }) => `\n==== ${name} ${version} ====\n\n${notice.trim()}`),
    "",
  ].join("\n");
}
