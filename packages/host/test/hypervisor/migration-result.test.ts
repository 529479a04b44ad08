import { expect, it } from "vitest";
import { isConfirmed } from "../../src/hypervisor/migration-result.ts";

const job = (phase: string) => `<job type='none' async='migration out' phase='${phase}' flags='0x2'/>`;
const status = (own: string, metadata = "") =>
  `<domstatus state='paused'>\n  ${own}\n  <domain type='kvm'><metadata>${metadata}</metadata></domain></domstatus>`;

it.each([
  ["libvirt kills the source", true, status(job("confirm3"))],
  ["libvirt waits for the target's answer", false, status(job("perform3_done"))],
  ["libvirt resumes the source", false, status(job("confirm3_cancelled"))],
  ["only the user's metadata says so", false, status(job("perform3"), job("confirm3"))],
  ["the format is unknown", false, job("confirm3")],
])("%s: confirmed is %s", (_, expected, text) => {
  expect(isConfirmed(text)).toBe(expected);
});
