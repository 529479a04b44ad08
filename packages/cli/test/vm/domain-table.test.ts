import { expect, it } from "vitest";
import { domainTable } from "../../src/commands/vm/domain-table.ts";
import { forecastOf } from "../../src/commands/vm/failover-forecast.ts";
import { DOMAINS } from "./domain-fixture.ts";

it("shows each domain with what prevents its relocation or adoption", () => {
  expect(
    domainTable(
      4,
      DOMAINS.map((domain) => ({ ...domain, failover: forecastOf(domain, 4, null) })),
    ).split("\n"),
  ).toEqual([
    "NAME  STATE    MEMORY   VCPUS  AUTOSTART  FAILOVER  DISKS",
    "old1  off      512 MiB  2      yes        no        vda /var/lib/old1.raw",
    "  not started elsewhere while its host is silent: disk vda is on this host only (/var/lib/old1.raw)",
    "  to give its local disks failover too: quorate vm adopt old1 --replicate",
    "odd   running  ?        ?      transient  no",
    "  cannot be managed: odd:1:1: no memory. Give it some.",
    "To let Quorate manage one that is off: quorate vm define --domain NAME --node 4",
    "",
  ]);
});

it("offers only adoption for running domains", () => {
  const running = DOMAINS.map((domain) => ({
    ...domain,
    state: "running" as const,
    failover: forecastOf(domain, 4, null),
  }));
  expect(domainTable(4, running).match(/quorate vm .*/g)).toEqual([
    "quorate vm adopt old1",
    "quorate vm adopt old1 --replicate",
  ]);
});

it("reports that there are no unmanaged domains", () => {
  expect(domainTable(4, [])).toBe("There is no unmanaged VM on node 4. For another host, use --node.\n");
});
