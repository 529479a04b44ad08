import { readDefinition } from "@quorate/host";
import { expect, it } from "vitest";
import { relocatabilityOf } from "../../src/vm/inventory/definitions.ts";

it.each([
  ["bridge='virbr0'", ["virbr0"]],
  ["bridge='virbr0' network='default' forward='nat'", ["default"]],
  ["bridge='virbr0' network='lan' forward='bridge'", undefined],
  ["bridge='vmbr0'", undefined],
])("a NIC with the source %s keeps its VM on the networks %j", (source, networks) => {
  const xml = `<domain type='kvm'><name>a</name><uuid>00000000-0000-4000-8000-000000000001</uuid><memory>1024</memory>
    <devices><interface type='bridge'><source ${source}/></interface></devices></domain>`;
  expect(relocatabilityOf(readDefinition(xml, "a.xml", [])).hostNetworks).toEqual(networks);
});
