import { HostNames } from "@quorate/contracts/host-names";
import type { JournalRow } from "@quorate/journal-file";
import { decisionOf } from "@quorate/journal-file/test/decision";
import { expect, it } from "vitest";
import { isWanted, type TimelineFilter } from "../src/filter.ts";

const ALL: TimelineFilter = { search: "", isVm: false, host: "", kind: "", weight: "" };

const rows = [
  { node: 2, service: "failover-actuator", message: "vm1 is being started here.", facts: { vm: "vm1" } },
  { node: 2, service: "failover-actuator", message: "vm10 is being started here.", facts: { vm: "vm10" } },
  { node: 4, service: "failover-actuator", message: "The gate is open." },
  { node: 4, service: "quorum-evaluator", message: "Node 4 is master." },
  { node: 8, service: "journal", message: "anna gave an order: quorate vm stop vm1" },
].map((row, index): JournalRow => {
  const decision = decisionOf({ run: "0123456789abcdef/x/7-1", seq: index, code: "CODE", ...row });
  return { ...decision, id: index, weight: index === 0 ? "notable" : "important" };
});

it.each<[string, Partial<TimelineFilter>, number[]]>([
  ["nothing left out", {}, [0, 1, 2, 3, 4]],
  ["a VM by its name, not those whose names begin alike", { search: "vm1", isVm: true }, [0, 4]],
  ["words, whatever their case", { search: "GATE" }, [2]],
  ["a host's name, where the stored message has its id", { search: "Oslo is" }, [3]],
  ["a host", { host: "4" }, [2, 3]],
  ["VMs", { kind: "vms" }, [0, 1]],
  ["the address, without the VMs of the same process", { kind: "failover-actuator" }, [2]],
  ["what no other kind has", { kind: "others" }, [4]],
  ["all of it at once", { host: "2", kind: "vms", weight: "important" }, [1]],
])("finds %s", (_what, filter, found) => {
  const wanted = rows.filter((row) =>
    isWanted(row, { ...ALL, ...filter }, new HostNames([{ id: 4, name: "oslo" }])),
  );
  expect(wanted.map(({ id }) => id)).toEqual(found);
});
