import type { HostNames } from "@quorate/contracts/host-names";
import type { WhyJson } from "@quorate/queries";
import type { JournalRow } from "@quorate/journal-file";
import { queryOf, useAnswer } from "./api.ts";
import { Command, Dialog } from "./dialog.tsx";
import { Fact, Facts } from "./facts.tsx";
import { decisions } from "./feed.ts";
import { failureLine, hostNames } from "./hosts.ts";
import { at, go, pageLink } from "./route.ts";
import { WithCode } from "./with-code.tsx";
import { clock, messageOf, rowName } from "./format.ts";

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
  const hosts = hostNames.value.keeping(kind === "vm" ? [name] : []);
  const subject = { vm: name, node: hosts.of(Number(name)) }[kind];
  const title =
    subject === undefined
      ? about === LAST
        ? "The last incident"
        : "Why?"
      : `The last incident of ${subject}`;
  return (
    <Dialog title={title} isOpen={isOpen} onClose={close}>
      {row !== undefined && <Decision row={row} />}
      {failure !== null && <p>{failureLine(failure, hosts)}</p>}
      {failure === null && answer === null && <p>Reading the journals …</p>}
      {answer !== null && <Answer answer={answer} hosts={hosts} />}
      {kind === "node" && <a href={pageLink("", { host: name })}>Its whole history</a>}
      <Command text={`quorate why${about === LAST ? "" : ` ${quoted(about)}`}`} />
    </Dialog>
  );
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
  const { summary, advice, notes } = answer;
  return (
    <>
      <Facts layout="list">
        <Fact name="Cause">{hosts.inText(summary.cause)}</Fact>
        <Fact name="Effect">{hosts.inText(summary.effect)}</Fact>
        {summary.now !== null && (
          <Fact name="Now">
            <WithCode text={hosts.inText(summary.now)} />
          </Fact>
        )}
      </Facts>
      {advice !== null && (
        <p class="notice">
          <WithCode text={hosts.inText(advice)} />
        </p>
      )}
      {notes.map((note) => (
        <p key={note} class="faint">
          {hosts.inText(note)}
        </p>
      ))}
      <details>
        <summary>Step by step</summary>
        <Chain answer={answer} hosts={hosts} />
      </details>
    </>
  );
}

function Chain({ answer, hosts }: { answer: WhyJson; hosts: HostNames }) {
  const { others, rule, otherwise, before, decision, after } = answer;
  return (
    <div class="stack">
      {others.map(({ node, sentence: account, problem }) => (
        <p key={node}>
          {hosts.inText(
            problem === null
              ? `Node ${node} itself reports: ${account ?? "nothing special at that time."}`
              : `Node ${node} may know more, but does not answer now: ${problem}`,
          )}
        </p>
      ))}
      <ol class="chain">
        {[...before, decision, ...after].map((row, index, all) => (
          <li key={rowName(row)} class={rowName(row) === rowName(decision) ? "it" : ""}>
            <time>{timeIn(row, index === 0 ? undefined : all[0])}</time> <span>{messageOf(row, hosts)}</span>
          </li>
        ))}
      </ol>
      {rule !== null && <p class="faint">The rule: {rule}</p>}
      {otherwise !== null && <p class="faint">Otherwise: {otherwise}</p>}
    </div>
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
