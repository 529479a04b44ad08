import type { HostNames } from "@quorate/contracts/host-names";
import type { Status } from "@quorate/queries";
import type { JournalRow } from "@quorate/journal-file";
import { useSignal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import { decisions, machines } from "./feed.ts";
import { isWanted, KINDS } from "./filter.ts";
import { hostNames, messageOf } from "./hosts.ts";
import { memo } from "./memo.ts";
import { at, go, whyBase, whyLink } from "./route.ts";
import { rowName } from "./why.tsx";
import { clock, day } from "./format.ts";

const SHOWN = 60;
const SAME_MS = 5000;
export const SEARCH_ID = "search";

/** Shows the hosts' decisions with their reasons, newest first. */
export function Timeline({ status }: { status: Status }) {
  const [search, host, kind, weight] = [at("search"), at("host"), at("kind"), at("weight")];
  const isVm = search !== "" && machines.value?.machines.some(({ vm }) => vm === search) === true;
  const all = decisions.value;
  const hosts = hostNames.value;
  const groups = useMemo(() => {
    const filter = { search, isVm, host, kind, weight };
    return grouped(all.filter((row) => isWanted(row, filter, hosts)));
  }, [all, search, isVm, host, kind, weight, hosts]);
  const base = whyBase();
  const shown = useSignal(SHOWN);
  let lastDay = "";
  return (
    <section class="timeline" aria-label="What happened">
      <h2>What happened</h2>
      <form onSubmit={(event) => event.preventDefault()}>
        <input
          type="search"
          placeholder="VM or words ( / )"
          aria-label="Search for a VM or words"
          id={SEARCH_ID}
          value={search}
          onInput={(event) => go({ search: event.currentTarget.value }, "replace")}
        />
        <select
          aria-label="Host"
          value={host}
          onChange={(event) => go({ host: event.currentTarget.value }, "replace")}
        >
          <option value="">all hosts</option>
          {status.nodes.map(({ id }) => (
            <option key={id} value={id}>
              {hosts.of(id)}
            </option>
          ))}
        </select>
        <select
          aria-label="Kind"
          value={kind}
          onChange={(event) => go({ kind: event.currentTarget.value }, "replace")}
        >
          <option value="">all kinds</option>
          {KINDS.map((each) => (
            <option key={each.kind} value={each.kind}>
              {each.title}
            </option>
          ))}
        </select>
        <label>
          <input
            type="checkbox"
            checked={weight !== ""}
            onChange={(event) => go({ weight: event.currentTarget.checked ? "important" : "" }, "replace")}
          />{" "}
          important only
        </label>
      </form>
      <ol>
        {groups.slice(0, shown.value).map(({ row, nodes }) => {
          const today = day(row.wallMs);
          const isNewDay = today !== lastDay;
          lastDay = today;
          return [
            isNewDay ? (
              <li key={today} class="day">
                {today}
              </li>
            ) : null,
            <Row key={rowName(row)} row={row} who={hosts.several(nodes)} base={base} hosts={hosts} />,
          ];
        })}
      </ol>
      {groups.length === 0 && <p class="faint">Nothing.</p>}
      {groups.length > shown.value && (
        <button
          type="button"
          onClick={() => {
            shown.value += SHOWN;
          }}
        >
          Older
        </button>
      )}
    </section>
  );
}

interface Group {
  row: JournalRow;
  nodes: number[];
}

/** Collapses a message that several hosts report, or that one host repeats, into its newest row. */
function grouped(rows: readonly JournalRow[]): Group[] {
  const groups: Group[] = [];
  const open = new Map<string, Group>();
  for (const row of rows) {
    const group = open.get(row.message);
    if (group !== undefined && group.row.wallMs - row.wallMs < SAME_MS) {
      if (!group.nodes.includes(row.node)) group.nodes.push(row.node);
      continue;
    }
    const begun = { row, nodes: [row.node] };
    open.set(row.message, begun);
    groups.push(begun);
  }
  return groups;
}

interface RowProps {
  row: JournalRow;
  who: string;
  base: string;
  hosts: HostNames;
}

const Row = memo(({ row, who, base, hosts }: RowProps) => {
  const time = new Date(row.wallMs).toISOString();
  return (
    <li class={row.weight}>
      <a href={whyLink(base, time, rowName(row))}>
        <time dateTime={time}>{clock(row.wallMs)}</time>
        <span class="who">{who}</span>
        <span class="what">{messageOf(row, hosts)}</span>
      </a>
    </li>
  );
});
