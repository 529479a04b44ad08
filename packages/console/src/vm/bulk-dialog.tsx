import type { Status, VmLine } from "@quorate/queries";
import { useSignal } from "@preact/signals";
import { ActionForm } from "../action-form.tsx";
import { Dialog } from "../dialog.tsx";
import { freshness, machines } from "../feed.ts";
import { plural } from "../format.ts";
import { hostNames } from "../hosts.ts";
import { LoginForm } from "../login.tsx";
import { isOffered, session } from "../session.ts";
import { type BulkAction, restartWarning, roundsOf, whySkipped } from "./bulk.ts";
import { bulk, runBulk } from "./bulk-results.tsx";

type Verb = BulkAction["action"];

const VERBS: Readonly<Record<Verb, { title: string; effect: string }>> = {
  "vm.start": {
    title: "Start",
    effect: "Each starts on a host that has room for it, after the VMs that it needs.",
  },
  "vm.stop": {
    title: "Shut down",
    effect: "Each is shut down before the VMs that it needs, and stays off until it is started again.",
  },
  "vm.move": {
    title: "Move",
    effect: "Each is live-migrated, unless it is listed as restarted.",
  },
};

interface Request {
  verb: Verb;
  /** The VMs as they were when the dialog opened, so that what is confirmed is what was read. */
  lines: readonly VmLine[];
}

interface BulkProps {
  lines: readonly VmLine[];
  status: Status;
  onRun: () => void;
}

/** The buttons for the selected VMs, and the dialog in which their action is confirmed. */
export function BulkActions({ lines, status, onRun }: BulkProps) {
  const request = useSignal<Request | null>(null);
  const isBusy = bulk.value !== null && bulk.value.phase !== "over";
  const isPossible = lines.length > 0 && !isBusy && freshness.value !== "unknown";
  const close = () => {
    request.value = null;
  };
  const asked = request.value;
  return (
    <div class="choices" role="group" aria-label="Selected VMs">
      <span class="faint" aria-live="polite">
        {lines.length} selected
      </span>
      {Object.entries(VERBS)
        .filter(([verb]) => isOffered(verb))
        .map(([verb, { title }]) => (
          // A disabled button would lose the focus, which returns to it when the dialog closes.
          <button
            key={verb}
            type="button"
            aria-disabled={!isPossible}
            onClick={() => {
              if (isPossible) request.value = { verb: verb as Verb, lines };
            }}
          >
            {title}
          </button>
        ))}
      <Dialog
        title={asked === null ? "" : `${VERBS[asked.verb].title} the selected VMs`}
        isOpen={asked !== null}
        onClose={close}
      >
        {asked !== null && (
          <Confirmation
            request={asked}
            status={status}
            onRun={() => {
              close();
              onRun();
            }}
          />
        )}
        {session.value === null && <LoginForm />}
      </Dialog>
    </div>
  );
}

function Confirmation({
  request: { verb, lines },
  status,
  onRun,
}: Omit<BulkProps, "lines"> & { request: Request }) {
  const hosts = hostNames.value;
  const target = useSignal("");
  const action: BulkAction = verb === "vm.move" ? { action: verb, node: target.value } : { action: verb };
  const byReason = Map.groupBy(lines, (line) => whySkipped(line, action));
  const included = byReason.get(null) ?? [];
  const names = included.map(({ vm }) => vm);
  const byWarning = Map.groupBy(included, (line) => restartWarning(line, action));
  const to = target.value === "" ? "" : ` to ${hosts.of(Number(target.value))}`;
  const title = `${VERBS[verb].title} ${plural(names.length, "VM")}${to}`;
  const mayRestart = [...byWarning.keys()].some((warning) => warning !== null);
  const phrase = mayRestart || (verb === "vm.stop" && names.length > 1) ? String(names.length) : null;
  const run = () => {
    void runBulk(title, action, roundsOf(names, machines.value?.machines ?? [], action));
    onRun();
  };
  return (
    <ActionForm
      action={verb}
      title={title}
      phrase={phrase}
      isValid={names.length > 0 && (verb !== "vm.move" || to !== "")}
      onConfirm={run}
    >
      {verb === "vm.move" && <Target status={status} target={target} />}
      {names.length > 0 && <p>{VERBS[verb].effect}</p>}
      {[...byWarning].map(([warning, group]) => (
        <Names key={warning} label={warning ?? plural(group.length, "VM")} lines={group} />
      ))}
      {[...byReason].map(
        ([reason, group]) =>
          reason !== null && <Names key={reason} label={`Left out, ${reason}`} lines={group} isFaint />,
      )}
    </ActionForm>
  );
}

function Names({
  label,
  lines,
  isFaint = false,
}: {
  label: string;
  lines: readonly VmLine[];
  isFaint?: boolean;
}) {
  return (
    <p class={`names ${isFaint ? "faint" : ""}`} tabIndex={lines.length > 20 ? 0 : undefined}>
      <b>{label}:</b> {lines.map(({ vm }) => vm).join(", ")}
    </p>
  );
}

function Target({ status, target }: { status: Status; target: { value: string } }) {
  const candidates = status.nodes.filter(({ isMember, prio }) => isMember && prio > 0);
  return (
    <label>
      To{" "}
      <select
        value={target.value}
        onChange={(event) => {
          target.value = event.currentTarget.value;
        }}
      >
        <option value="">choose a host</option>
        {candidates.map(({ id }) => (
          <option key={id} value={id}>
            {hostNames.value.of(id)}
          </option>
        ))}
      </select>
    </label>
  );
}
