import type { HostNames } from "@quorate/contracts/host-names";
import type { Status, VmLine } from "@quorate/queries";
import { signal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import { freshness, machines } from "../feed.ts";
import { HostFilter, Search, Select } from "../filters.tsx";
import { memoryText, plural, sentence } from "../format.ts";
import { hostNames } from "../hosts.ts";
import { Marked } from "../mark.tsx";
import { memo } from "../memo.ts";
import { OperatorLink } from "../operator-link.tsx";
import { at, go, linkTo, vmLink } from "../route.ts";
import { BulkActions } from "./bulk-dialog.tsx";
import { BulkResults } from "./bulk-results.tsx";
import { COLUMNS, rowsOf, SUBSETS } from "./rows.ts";
import { failoverOf, healthOf, notesOf, stateOf, toneOfVm } from "./state.ts";

const PAGE_ROWS = 100;

/** It outlives the table, so that a look at a VM's page does not lose it. */
const selected = signal<ReadonlySet<string>>(new Set());

function select(names: readonly string[], isSelected: boolean): void {
  const changed = new Set(names);
  selected.value = isSelected ? selected.value.union(changed) : selected.value.difference(changed);
}

/** Shows all VMs in a table, with the actions for those that are selected. */
export function VmTable({ status }: { status: Status }) {
  const all = machines.value?.machines;
  const hosts = hostNames.value;
  const [search, host, show, sort] = [at("search"), at("host"), at("show"), at("sort")];
  const rows = useMemo(
    () => rowsOf(all ?? [], { search, host, show, sort }, hosts),
    [all, search, host, show, sort, hosts],
  );
  // An action must not reach a VM that the filter hides.
  const chosen = rows.filter(({ vm }) => selected.value.has(vm));
  return (
    <section class="card" aria-label="VMs">
      <header class="title">
        <h1 tabIndex={-1}>
          VMs{" "}
          <span class="count">
            {rows.length === all?.length ? rows.length : all && `${rows.length} of ${all.length}`}
          </span>
        </h1>
        {all !== undefined && (
          <p class="choices">
            <OperatorLink class="button" href={linkTo({ do: "rebalance" })}>
              Rebalance
            </OperatorLink>
            <OperatorLink class="button" href={linkTo({ do: "define" })}>
              Add a VM
            </OperatorLink>
          </p>
        )}
      </header>
      <BulkResults />
      {all === undefined ? (
        <NoVms />
      ) : (
        <>
          <div class="toolbar">
            <form class="filters" onSubmit={(event) => event.preventDefault()}>
              <Search label="Search for VMs" />
              <HostFilter status={status} />
              <Select name="show" label="State" options={SUBSETS.map(({ name, title }) => [name, title])} />
            </form>
            <BulkActions lines={chosen} status={status} onRun={() => select([...selected.value], false)} />
          </div>
          {rows.length > 0 && <Table rows={rows} chosen={chosen.length} hosts={hosts} />}
          {rows.length === 0 && <p>{all.length === 0 ? "Quorate manages no VMs yet." : "No VM matches."}</p>}
        </>
      )}
    </section>
  );
}

export function NoVms() {
  return (
    <p>
      No VMs are known: the configuration has no section <code>machines</code>, or this host's
      failover-actuator does not answer.
    </p>
  );
}

function Table({ rows, chosen, hosts }: { rows: readonly VmLine[]; chosen: number; hosts: HostNames }) {
  const lastFrom = Math.floor((rows.length - 1) / PAGE_ROWS) * PAGE_ROWS;
  const from = Math.max(0, Math.min(lastFrom, Number.parseInt(at("from"), 10) || 0));
  const isKnown = freshness.value !== "unknown";
  const turn = (label: string, to: number, isPossible: boolean) => (
    <button
      type="button"
      aria-disabled={!isPossible}
      onClick={() => isPossible && go({ from: String(to) }, "replace")}
    >
      {label}
    </button>
  );
  return (
    <>
      <div class="scroll">
        <table class="matrix vms">
          <thead>
            <tr>
              <td>
                <input
                  type="checkbox"
                  aria-label={`Select ${plural(rows.length, "VM")}`}
                  checked={chosen === rows.length}
                  indeterminate={chosen > 0 && chosen < rows.length}
                  onChange={(event) =>
                    select(
                      rows.map(({ vm }) => vm),
                      event.currentTarget.checked,
                    )
                  }
                />
              </td>
              {COLUMNS.map(({ name, title }) => (
                <Heading key={name} name={name} title={title} />
              ))}
              <th scope="col" class="of-note">
                Note
              </th>
            </tr>
          </thead>
          <tbody>
            {rows.slice(from, from + PAGE_ROWS).map((line) => (
              <Row
                key={line.vm}
                line={line}
                isSelected={selected.value.has(line.vm)}
                isKnown={isKnown}
                hosts={hosts}
              />
            ))}
          </tbody>
        </table>
      </div>
      {rows.length > PAGE_ROWS && (
        <p class="choices">
          {turn("Previous", from - PAGE_ROWS, from > 0)}
          {turn("Next", from + PAGE_ROWS, from < lastFrom)}
          <span class="faint">
            {from + 1} to {Math.min(rows.length, from + PAGE_ROWS)} of {rows.length}
          </span>
        </p>
      )}
    </>
  );
}

function Heading({ name, title }: { name: string; title: string }) {
  const sort = at("sort") || "name";
  const order = sort === name ? "ascending" : sort === `-${name}` ? "descending" : undefined;
  return (
    <th scope="col" class={`of-${name}`} aria-sort={order}>
      <button
        type="button"
        onClick={() => go({ sort: sort === name ? `-${name}` : name, from: "" }, "replace")}
      >
        {title}
      </button>
    </th>
  );
}

interface RowProps {
  line: VmLine;
  isSelected: boolean;
  /** Whether the page's data is recent enough to be shown. */
  isKnown: boolean;
  hosts: HostNames;
}

const Row = memo(({ line, isSelected, isKnown, hosts }: RowProps) => {
  const { vm, node } = line;
  const health = isKnown ? healthOf(line) : null;
  const unknown = { tone: "unknown", text: "unknown" } as const;
  const state = isKnown ? { tone: toneOfVm(line), text: stateOf(line, hosts) } : unknown;
  const failover = isKnown ? failoverOf(line) : unknown;
  const note = isKnown ? sentence(hosts.inText(notesOf(line)[0] ?? "")) : "";
  return (
    <tr class={isSelected ? "selected" : undefined}>
      <td>
        <input
          type="checkbox"
          aria-label={`Select ${vm}`}
          checked={isSelected}
          onChange={(event) => select([vm], event.currentTarget.checked)}
        />
      </td>
      <th scope="row" class="of-name">
        <a href={vmLink(vm)}>{vm}</a>
      </th>
      <td class="of-state">
        <Marked {...state} />
      </td>
      <td class="of-host">{node === null || !isKnown ? "–" : hosts.of(node)}</td>
      <td class="of-health">{health === null ? "–" : <Marked {...health} />}</td>
      <td class="of-failover">{failover.tone === "good" ? failover.text : <Marked {...failover} />}</td>
      <td class="of-memory">{memoryText(line.memoryMib)}</td>
      <td class="of-vcpus">{line.vcpus}</td>
      <td class="of-priority">{line.prio}</td>
      <td class="of-note" title={note}>
        {note}
      </td>
    </tr>
  );
});
