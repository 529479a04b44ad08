import type { Status } from "@quorate/queries";
import { computed } from "@preact/signals";
import { useMemo } from "preact/hooks";
import { decisions, machines, witness } from "../feed.ts";
import { HostFilter, Search } from "../filters.tsx";
import { hostNames } from "../hosts.ts";
import { at, go } from "../route.ts";
import { isWanted } from "./filter.ts";
import { IncidentList } from "./incident-list.tsx";
import { incidentsOf } from "@quorate/queries/incidents";

export const incidents = computed(() => incidentsOf(decisions.value, witness.value));

/** Shows one line for each incident, newest first. */
export function Timeline({ status }: { status: Status }) {
  const [search, host, withRoutine] = [at("search"), at("host"), at("routine") !== ""];
  const isVm = search !== "" && machines.value?.machines.some(({ vm }) => vm === search) === true;
  const all = incidents.value;
  const hosts = hostNames.value;
  const wanted = useMemo(
    () => all.filter((incident) => isWanted(incident, { search, isVm, host, withRoutine }, hosts)),
    [all, search, isVm, host, withRoutine, hosts],
  );
  return (
    <section class="card timeline" aria-label="What happened">
      <h2>What happened</h2>
      <form class="filters" onSubmit={(event) => event.preventDefault()}>
        <Search label="Search for a VM or words" />
        <HostFilter status={status} />
        <label>
          <input
            type="checkbox"
            checked={withRoutine}
            onChange={(event) => go({ routine: event.currentTarget.checked ? "yes" : "" }, "replace")}
          />{" "}
          routine too
        </label>
      </form>
      <IncidentList incidents={wanted} />
    </section>
  );
}
