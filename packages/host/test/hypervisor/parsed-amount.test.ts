/** The process that reads libvirt's XML also renews the gates, so it must not parse much without a pause. */
import { DOMParser } from "@xmldom/xmldom";
import { afterEach, expect, it, vi } from "vitest";
import { vmNumber, vmUser } from "../../src/definition/vm-number.ts";
import { queryBlockers } from "../../src/hypervisor/blocker-query.ts";
import { hasOwnUser } from "../../src/persistent/persistent-definition.ts";

const UUID = "51554f52-4154-4500-8000-0000000000ab";
const USER = vmUser(vmNumber(UUID));

function printedDomain(user: number): string {
  return `<domain type='kvm' id='1'>
  <name>web</name>
  <uuid>${UUID}</uuid>
  <metadata>
    <app:notes xmlns:app="urn:app">${"<app:note/>".repeat(1000)}</app:notes>
  </metadata>
  <memory unit='KiB'>98304</memory>
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
  </devices>
  <seclabel type='static' model='dac' relabel='yes'>
    <label>+${user}:+${user}</label>
  </seclabel>
</domain>`;
}

function watchParser(): () => string {
  const { mock } = vi.spyOn(DOMParser.prototype, "parseFromString");
  return () => mock.calls.map(([xml]) => xml).join("");
}

afterEach(() => vi.restoreAllMocks());

it("finds a domain's user without parsing its metadata", () => {
  const parsed = watchParser();
  expect([hasOwnUser(printedDomain(USER)), hasOwnUser(printedDomain(USER + 1))]).toEqual([true, false]);
  expect(parsed()).toContain("<seclabel");
  expect(parsed()).not.toContain("<app:note");
});

it("asks all VMs for their migration blockers without parsing their devices first", async () => {
  const parsed = watchParser();
  const virsh = vi.fn(async (_line: string) => "");
  await queryBlockers(virsh, [{ name: "web", xml: printedDomain(USER) }]);
  expect(virsh).toHaveBeenCalledWith(expect.stringContaining(`qemu-monitor-command ${UUID} `));
  expect(parsed()).not.toContain("<devices>");
});
