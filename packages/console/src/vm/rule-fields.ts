import type { HostNames } from "@quorate/contracts/host-names";
import { probeText } from "@quorate/contracts/rule-values";
import type { VmLine } from "@quorate/queries";
import type { Field } from "../field.ts";

const options = (texts: Record<string, string>) =>
  Object.entries(texts).map(([value, text]) => ({ value, text }));

/** The rules that a VM's page can change, with their present values. The times are left to `quorate vm policy`. */
export function ruleFields({ rules = {} }: VmLine, hosts: HostNames): Field[] {
  // Alone, these two words would mean the empty list. A comma makes them names.
  const list = (names: readonly string[] = []) => names.join(", ").replace(/^(?:none|default)$/i, "$&,");
  const nodes = (ids: readonly number[] = []) => list(ids.map((id) => hosts.short(id)));
  const fields: Field[] = [
    { name: "after", label: "Starts after", form: "line", first: list(rules.after), example: "no other VM" },
    {
      name: "probe",
      label: "Probe",
      form: "line",
      first: rules.probe === undefined ? "" : probeText(rules.probe),
      example: "tcp://HOST:PORT, a URL or agent",
    },
    {
      name: "on_failure",
      label: "If its guest fails",
      form: options({ report: "report it", restart: "restart it" }),
      first: rules.onFailure ?? "report",
    },
    {
      name: "on_shutdown",
      label: "If it shuts down",
      form: options({ restart: "start it again", "stay-off": "leave it off" }),
      first: rules.onShutdown ?? "restart",
    },
    { name: "hosts", label: "Runs only on", form: "line", first: nodes(rules.hosts), example: "any host" },
    { name: "prefer", label: "Prefers", form: "line", first: nodes(rules.prefer), example: "no host" },
    {
      name: "failback",
      label: "Returns there",
      form: options({ no: "no", yes: "yes" }),
      first: rules.failback === true ? "yes" : "no",
    },
  ];
  return fields.map((field) => ({ ...field, isRule: true }));
}
