import { expect, it } from "vitest";
import { refuseRunningInstance } from "../src/commands/backup/unmanaged-instances.ts";

const UUID = "51554f52-4154-4500-8000-00000000000a";
const xmlOf = (uuid: string) => `<domain><uuid>${uuid}</uuid></domain>`;
const restoreBeside = (state: string, uuid: string) => () =>
  refuseRunningInstance("web1", xmlOf(` ${UUID.replaceAll("-", "").toUpperCase()}\n`), [
    { node: 4, name: "www", state, xml: xmlOf(uuid) },
  ]);

it.each(["running", "paused"])("refuses a VM that is %s under another name", (state) => {
  expect(restoreBeside(state, UUID)).toThrow(expect.objectContaining({ code: "MACHINE_EXISTS" }));
});

it("accepts a VM beside its own inactive domain, and beside another VM", () => {
  expect(restoreBeside("off", UUID)).not.toThrow();
  expect(restoreBeside("running", UUID.replace(/a$/, "b"))).not.toThrow();
});
