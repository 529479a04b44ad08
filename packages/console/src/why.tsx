import type { HostNames } from "@quorate/contracts/host-names";
import type { WhyJson } from "@quorate/queries";
import type { JournalRow } from "@quorate/journal-file";
import { queryOf, useAnswer } from "./api.ts";
import { Command, Dialog } from "./dialog.tsx";
import { DiskCopies } from "./disk-copies.tsx";
import { decisions } from "./feed.ts";
import { hostNames, messageOf } from "./hosts.ts";
import { at, go, linkTo } from "./route.ts";
import { clock } from "./format.ts";

const RELATIVE_TIME_LIMIT_MS = 60_000;

/** The value of the URL's `why` parameter that selects the latest incident. */
export const LAST = "last";

/** Shows the answer of `quorate why` for the subject named in the URL. */
export function WhyDialog() {
  const about = at("why");
  const isOpen = about !== "";
  const path = isOpen ? `why?${queryOf(about === LAST ? {} : { about })}` : null;
  const { answer, failure } = useAnswer<WhyJson>(path);
  const row = decisions.value.find((each) => rowName(each) === at("row"));
  const close = () => {
    if (at("why") !== "") go({ why: "", row: "" });
  };
  const [kind = "", name = ""] = about.split(/:(.*)/s);
  const isSubject = kind === "vm" || kind === "node";
  const hosts = hostNames.value.keeping(kind === "vm" ? [name] : []);
  const title = hosts.inText(failure?.message ?? answer?.sentence ?? "Reading the journals …");
  return (
    <Dialog title={title} isOpen={isOpen} onClose={close}>
      {row !== undefined && <Decision row={row} />}
      {failure !== null && <p>{hosts.inText(failure.hint)}</p>}
      {answer !== null && <Answer answer={answer} hosts={hosts} />}
      {kind === "vm" && <DiskCopies vm={name} hosts={hosts} />}
      {isSubject && (
        <p class="choices">
          <a class="button" href={linkTo({ why: "", row: "", do: about })}>
            Actions
          </a>
          <a class="button" href={linkTo({ why: "", row: "", ...filterFor(kind, name) })}>
            Its whole history
          </a>
        </p>
      )}
      <Command text={`quorate why${about === LAST ? "" : ` ${quoted(about)}`}`} />
    </Dialog>
  );
}

/** Returns the timeline filter that selects a VM or a node. */
function filterFor(kind: string, name: string) {
  const none = { search: "", host: "", kind: "", weight: "" };
  return kind === "vm" ? { ...none, search: name } : { ...none, host: name };
}

export function rowName({ run, seq }: JournalRow): string {
  return `${run} ${seq}`;
}

/** Shows the decision that the user clicked on. The incident around it is shown below. */
function Decision({ row }: { row: JournalRow }) {
  const { causeId, facts } = row;
  const hosts = hostNames.value;
  const cause = causeId === null ? undefined : decisions.value.find(({ eventId }) => eventId === causeId);
  const known = Object.entries(facts).filter(([, value]) => value !== null);
  return (
    <section class="decision">
      <p>
        <time>{clock(row.wallMs)}</time> {hosts.of(row.node)}, {row.service}
      </p>
      <p>
        <b>{messageOf(row, hosts)}</b>
      </p>
      {cause !== undefined && <p>Caused by: {messageOf(cause, hosts)}</p>}
      {known.length > 0 && (
        <details>
          <summary>Recorded facts</summary>
          <p class="faint">{known.map(([name, value]) => `${name} ${String(value)}`).join(", ")}</p>
        </details>
      )}
    </section>
  );
}

function Answer({ answer, hosts }: { answer: WhyJson; hosts: HostNames }) {
  const { others, advice, rule, otherwise, before, decision, after, since, notes } = answer;
  return (
    <>
      {others.map(({ node, sentence: account, problem }) => (
        <p key={node}>
          {hosts.inText(
            problem === null
              ? `Node ${node} itself reports: ${account ?? "nothing special at that time."}`
              : `Node ${node} may know more, but does not answer now: ${problem}`,
          )}
        </p>
      ))}
      {advice !== null && <p class="advice">{hosts.inText(advice)}</p>}
      {since !== "" && <p>{hosts.inText(since)}</p>}
      <ol class="chain">
        {[...before, decision, ...after].map((row, index, all) => (
          <li key={rowName(row)} class={row === decision ? "it" : ""}>
            <time>{timeIn(row, index === 0 ? undefined : all[0])}</time> <span>{messageOf(row, hosts)}</span>
          </li>
        ))}
      </ol>
      {rule !== null && <p class="faint">The rule: {rule}</p>}
      {otherwise !== null && <p class="faint">Otherwise: {otherwise}</p>}
      {notes.map((note) => (
        <p key={note} class="faint">
          {hosts.inText(note)}
        </p>
      ))}
    </>
  );
}

/**
 * Formats a row's time as milliseconds since the incident's first row, or as a time of day if it is not close to that
 * row.
 */
function timeIn(row: JournalRow, first: JournalRow | undefined): string {
  const sinceMs =
    first === undefined || first.bootId !== row.bootId ? -1 : (row.monoUs - first.monoUs) / 1000;
  return sinceMs < 0 || sinceMs > RELATIVE_TIME_LIMIT_MS ? clock(row.wallMs) : `+${Math.round(sinceMs)} ms`;
}

/** Quotes the text for a shell if necessary. */
function quoted(text: string): string {
  return /^[\w:.@%+,/-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}
