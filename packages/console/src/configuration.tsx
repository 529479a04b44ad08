import type { Status, VersionLine } from "@quorate/queries";
import { queryOf, useAnswer } from "./api.ts";
import { differenceOf } from "./difference.ts";
import { failureLine, hostNames } from "./hosts.ts";
import { OperatorLink } from "./operator-link.tsx";
import { at, linkTo } from "./route.ts";
import { moment } from "./format.ts";

/** Shows this node's config revisions, which nodes have each one, and what each one changed. */
export function Configuration({ status }: { status: Status }) {
  const { answer, failure } = useAnswer<VersionLine[]>("config/log", status.configuration.digest);
  const hosts = hostNames.value;
  if (failure !== null) return <section class="card">{failureLine(failure, hosts)}</section>;
  if (answer === null) return <section class="card">Asking this node …</section>;
  const wanted = answer.findIndex(({ ref }) => ref.digest === at("version"));
  const shown = Math.max(0, wanted);
  return (
    <section class="card" aria-label="Configuration">
      <h1 tabIndex={-1}>Configuration</h1>
      <ol class="versions">
        {answer.map(({ ref, storedAt, from, reason, doubt }, index) => (
          <li key={ref.digest + ref.term}>
            <a href={linkTo({ version: ref.digest })} aria-current={index === shown ? "true" : undefined}>
              <b>version {ref.version}</b>
              <span>{hosts.inText(reason.message)}</span>
              <span class="faint">
                {moment(Date.parse(storedAt))}
                {from === null ? "" : `, by ${hosts.of(from)}`}
                {doubt === null ? "" : `, ${doubt}`}
                {holdersText(status, ref.digest)}
              </span>
            </a>
          </li>
        ))}
      </ol>
      <Difference now={answer[shown]} before={answer[shown + 1]} />
      {shown > 0 && (
        <OperatorLink class="button" href={linkTo({ do: `version:${answer[shown]?.ref.digest ?? ""}` })}>
          Restore version {answer[shown]?.ref.version}
        </OperatorLink>
      )}
      <footer>
        <code>quorate config log</code>
      </footer>
    </section>
  );
}

function holdersText(status: Status, digest: string): string {
  const holders = [
    ...(status.configuration.digest === digest ? [status.node.id] : []),
    ...status.peers.filter(({ config }) => config?.digest === digest).map(({ id }) => id),
  ];
  if (holders.length === 0) return "";
  const isAll = holders.length === status.nodes.length;
  if (isAll) return "; all nodes have it";
  const who = hostNames.value.several(holders.toSorted((a, b) => a - b));
  return `; ${who} ${holders.length === 1 ? "has" : "have"} it`;
}

function Difference({ now, before }: { now: VersionLine | undefined; before: VersionLine | undefined }) {
  const text = useText(now);
  const older = useText(before);
  if (now === undefined) return <p>There is no version yet.</p>;
  if (before === undefined) {
    return (
      <>
        <h2>Version {now.ref.version}, the oldest that this node has</h2>
        <pre>{text}</pre>
      </>
    );
  }
  if (text === null || older === null) return <p class="faint">Loading both versions …</p>;
  const parts = differenceOf(older, text);
  return (
    <>
      <h2>
        What version {now.ref.version} changed from {before.ref.version}
      </h2>
      {parts.length === 0 && <p>Nothing: it was committed anew as it was.</p>}
      {parts.map(({ where, lines }, part) => (
        <pre key={part} class="difference">
          {where !== "" && <span class="faint">{`${where}\n`}</span>}
          {lines.map(({ kind, text: line }, index) => {
            if (kind === "same") return `  ${line}\n`;
            return kind === "in" ? (
              <ins key={index}>{`+ ${line}\n`}</ins>
            ) : (
              <del key={index}>{`− ${line}\n`}</del>
            );
          })}
        </pre>
      ))}
    </>
  );
}

function useText(version: VersionLine | undefined): string | null {
  const path = version === undefined ? null : `config/version?${queryOf({ digest: version.ref.digest })}`;
  const { answer, failure } = useAnswer<{ text: string }>(path);
  return answer?.text ?? failure?.message ?? null;
}
