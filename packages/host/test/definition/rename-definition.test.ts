import { expect, it } from "vitest";
import { renameDefinition } from "../../src/index.ts";

const PINNED = "<nvram>/var/lib/libvirt/qemu/nvram/old_VARS.fd</nvram>";
const domain = (name: string, os: string) =>
  `<domain type="kvm"><name>${name}</name><uuid>u</uuid>${os}</domain>`;

it.each([
  ["<os/>", "<os/>"],
  ['<os firmware="efi"/>', `<os firmware="efi">${PINNED}</os>`],
  ['<os><loader type="pflash"/><nvram/></os>', `<os><loader type="pflash"/>${PINNED}</os>`],
  ['<os firmware="efi"><nvram>/own.fd</nvram></os>', '<os firmware="efi"><nvram>/own.fd</nvram></os>'],
])("keeps the file of the UEFI variables with %s", (before, after) => {
  expect(renameDefinition(domain("old", before), "new")).toBe(domain("new", after));
});

it.each([
  ['<os firmware="efi"/>', `<os firmware="efi">${PINNED.replace("old", "new")}</os>`],
  [`<os firmware="efi">${PINNED}</os>`, `<os firmware="efi">${PINNED.replace("old", "new")}</os>`],
  ['<os firmware="efi"><nvram>/own.fd</nvram></os>', '<os firmware="efi"><nvram>/own.fd</nvram></os>'],
])("with movesVariables, renames only a file that is named after the VM: %s", (before, after) => {
  expect(renameDefinition(domain("old", before), "new", { movesVariables: true })).toBe(domain("new", after));
});
