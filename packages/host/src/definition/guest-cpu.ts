/** Reads how a guest's CPU depends on its host's. */
import { type Element, XMLSerializer } from "@xmldom/xmldom";
import { child, children } from "./disk-layers.ts";
import { parseDomain } from "./parse-domain.ts";
import { attribute, mayHaveValue, parseLibvirtXml, textAt } from "./xml-elements.ts";

/** Whether the guest sees its host's CPU unchanged, so that it can migrate only to an identical one. */
export function needsSameProcessor(xml: string): boolean {
  return hasCpuMode(xml, "host-passthrough") || hasCpuMode(xml, "maximum");
}

/** Whether libvirt fixes the guest's CPU at each start, as the best model that the host has. */
export function usesHostModel(xml: string): boolean {
  return hasCpuMode(xml, "host-model");
}

function hasCpuMode(xml: string, mode: string): boolean {
  return mayHaveValue(xml, mode) && attribute(cpuOf(xml), "mode") === mode;
}

/** The model and features of a running guest's CPU, or null if it has no model. */
export function runningCpu(live: string): string | null {
  const cpu = cpuOf(live);
  return cpu === null || textAt(cpu, "model") === "" ? null : modelAndFeatures(cpu);
}

/** A `<cpu>` for libvirt's comparisons, without the topology and whatever else does not concern them. */
export function modelAndFeatures(cpu: Element): string {
  const parts = ["model", "feature"].flatMap((tag) => children(cpu, tag));
  return `<cpu mode='custom' match='exact'>${parts.map((each) => new XMLSerializer().serializeToString(each)).join("")}</cpu>`;
}

/**
 * Takes the result of `modelAndFeatures`. QEMU lists `topoext` for no host, although KVM provides it on AMD, where guests
 * need it for threads. A start accepts it, because libvirt then counts the physical processor's features too.
 */
export function withoutTopoext(described: string): string {
  const cpu = parseLibvirtXml(described);
  for (const feature of children(cpu, "feature"))
    if (attribute(feature, "name") === "topoext") cpu.removeChild(feature);
  return modelAndFeatures(cpu);
}

function cpuOf(xml: string): Element | null {
  return child(parseDomain(xml, "the running VM"), "cpu");
}
