import { signal } from "@preact/signals";
import { Marked, type Tone } from "../mark.tsx";
import { memo } from "../memo.ts";
import { vmLink } from "../route.ts";
import { sendAction } from "../send-action.ts";
import { type BulkAction, type BulkResult, runRounds } from "./bulk.ts";

const RETRY_MS = 1000;
const TONES: Readonly<Record<BulkResult["state"], Tone>> = {
  failed: "bad",
  unknown: "unknown",
  "not sent": "warn",
  sent: "busy",
  queued: "off",
  succeeded: "good",
};

interface Bulk {
  title: string;
  results: ReadonlyMap<string, BulkResult>;
  phase: "running" | "stopping" | "over";
}

/** The last bulk action. It continues while the user looks at other pages of the console. */
export const bulk = signal<Bulk | null>(null);

function change(changes: (now: Bulk) => Partial<Bulk>): void {
  if (bulk.value !== null) bulk.value = { ...bulk.value, ...changes(bulk.value) };
}

/** The browser sends the commands, so it asks before the page is closed. */
function holdPage(event: Event): void {
  event.preventDefault();
}

export async function runBulk(title: string, action: BulkAction, rounds: readonly string[][]): Promise<void> {
  const results = new Map(rounds.flat().map((vm) => [vm, { state: "queued", output: "" } as const]));
  bulk.value = { title, results, phase: "running" };
  addEventListener("beforeunload", holdPage);
  await runRounds(rounds, {
    send: (vm) => sendAction({ ...action, vm }),
    pause: () => new Promise((resolve) => setTimeout(resolve, RETRY_MS)),
    report: (vm, result) => change((now) => ({ results: new Map(now.results).set(vm, result) })),
    isStopped: () => bulk.value?.phase !== "running",
  });
  removeEventListener("beforeunload", holdPage);
  change(() => ({ phase: "over" }));
}

/** Shows each VM's result, failures first. */
export function BulkResults() {
  if (bulk.value === null) return null;
  const { title, results, phase } = bulk.value;
  const byState = Map.groupBy(results, ([, { state }]) => state);
  const groups = Object.keys(TONES).flatMap((state) => {
    const group = byState.get(state as BulkResult["state"]);
    return group === undefined ? [] : { state, group };
  });
  const end = () => {
    if (phase === "over") bulk.value = null;
    else change(() => ({ phase: "stopping" }));
  };
  return (
    <section class="bulk" aria-label="Results">
      <header class="title">
        <p role="status">
          <b>{title}:</b> {groups.map(({ state, group }) => `${group.length} ${state}`).join(", ")}
        </p>
        <button type="button" onClick={end}>
          {{ running: "Send no more", stopping: "Stopping …", over: "Dismiss" }[phase]}
        </button>
      </header>
      <ul>
        {groups.flatMap(({ group }) =>
          group.map(([vm, result]) => <Result key={vm} vm={vm} result={result} />),
        )}
      </ul>
    </section>
  );
}

const Result = memo(({ vm, result: { state, output } }: { vm: string; result: BulkResult }) => (
  <li>
    <a href={vmLink(vm)}>{vm}</a>
    <Marked tone={TONES[state]} text={state} />
    <span class="faint">{state === "succeeded" ? withoutProgress(vm, output) : output}</span>
  </li>
));

/** A move prints its progress in lines that begin with the VM's name and a colon. */
function withoutProgress(vm: string, output: string): string {
  return output
    .split("\n")
    .filter((line) => !line.startsWith(`${vm}: `))
    .join("\n");
}
