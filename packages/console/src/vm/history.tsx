import type { HostNames } from "@quorate/contracts/host-names";
import type { VmHistory } from "@quorate/queries";
import { incidentsOfVm } from "@quorate/queries/incidents";
import { useMemo } from "preact/hooks";
import { queryOf, useAnswer } from "../api.ts";
import { decisions, witness } from "../feed.ts";
import { rowName } from "../format.ts";
import { failureLine } from "../hosts.ts";
import { linkTo } from "../route.ts";
import { IncidentList } from "../timeline/incident-list.tsx";

/** Shows the VM's incidents. The journals are read once, and the stream supplies what happens after that. */
export function History({ vm, hosts }: { vm: string; hosts: HostNames }) {
  const { answer, failure } = useAnswer<VmHistory>(`vm/history?${queryOf({ name: vm })}`);
  const recent = decisions.value;
  const witnessId = witness.value;
  const incidents = useMemo(() => {
    const rows = new Map([...(answer?.rows ?? []), ...recent].map((row) => [rowName(row), row]));
    return incidentsOfVm([...rows.values()], vm, witnessId);
  }, [answer, recent, vm, witnessId]);
  return (
    <section class="card" aria-label="History">
      <header class="title">
        <h2>History</h2>
        {incidents.length > 0 && <a href={linkTo({ why: `vm:${vm}` })}>Explain the last incident</a>}
      </header>
      {failure !== null && <p>{failureLine(failure, hosts)}</p>}
      {answer !== null && answer.silent.length > 0 && (
        <p class="faint">It may be incomplete: {hosts.several(answer.silent)} did not answer.</p>
      )}
      {(answer !== null || incidents.length > 0) && <IncidentList incidents={incidents} />}
    </section>
  );
}
