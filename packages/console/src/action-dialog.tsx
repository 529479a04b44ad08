import type { ActionPreview } from "@quorate/contracts";
import type { HostNames } from "@quorate/contracts/host-names";
import type { Status } from "@quorate/queries";
import { signal, useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { ActionForm } from "./action-form.tsx";
import { queryOf, useAnswer } from "./api.ts";
import { type Choice, choicesFor } from "./choices.ts";
import { Command, Dialog } from "./dialog.tsx";
import { machines } from "./feed.ts";
import type { Field } from "./field.ts";
import { useLostFocus } from "./focus.ts";
import { failureLine, hostNames } from "./hosts.ts";
import { LoginForm } from "./login.tsx";
import { Mark, type Tone } from "./mark.tsx";
import { at, go } from "./route.ts";
import { type ActionEnd, sendAction } from "./send-action.ts";
import { isOffered, session } from "./session.ts";

/** This matches the node's own limit, which would reject a larger definition too. */
const DEFINITION_LIMIT_BYTES = 256 * 1024;
/** The preview of a definition runs a command on the host, which must not happen for each key. */
const TYPING_PAUSE_MS = 500;

const FAILED = { tone: "bad", text: "It failed." } as const;
const UNKNOWN = { tone: "unknown", text: "Its result is unknown." } as const;
const OUTCOMES: Readonly<Record<ActionEnd | "running", { tone: Tone; text: string }>> = {
  running: { tone: "busy", text: "Working …" },
  succeeded: { tone: "good", text: "It succeeded." },
  failed: FAILED,
  busy: FAILED,
  "logged-out": FAILED,
  moved: UNKNOWN,
  lost: UNKNOWN,
};

const runningAction = signal<{ output: string; end: keyof typeof OUTCOMES } | null>(null);

async function runAction(action: Record<string, string>): Promise<void> {
  const show = (output: string) => {
    runningAction.value = { output, end: "running" };
  };
  show("");
  runningAction.value = await sendAction(action, show);
}

/**
 * The dialog of actions on the subject named in the URL. It shows an action's effects, the equivalent command and a
 * button.
 */
export function ActDialog({ status }: { status: Status }) {
  const subject = at("do");
  useEffect(() => {
    runningAction.value = null;
  }, [subject]);
  const close = () => {
    if (at("do") !== "") go({ do: "", choice: "" });
  };
  const found =
    subject === "" ? null : choicesFor(subject, status, machines.value?.machines ?? [], hostNames.value);
  return (
    <Dialog title={found?.title ?? "That no longer exists."} isOpen={subject !== ""} onClose={close}>
      {found !== null && <Choices key={subject} title={found.title} choices={found.choices} />}
    </Dialog>
  );
}

function Choices({ title: of, choices: all }: { title: string; choices: readonly Choice[] }) {
  const offered = all.filter(({ action }) => isOffered(action["action"] ?? ""));
  // If the role allows none, the form says so.
  const choices = offered.length > 0 ? offered : all;
  // The selection is stored by title, because the list changes as actions are carried out.
  const chosen = useSignal(at("choice") || choices[0]?.title);
  const choice = all.find(({ title }) => title === chosen.value);
  const isBusy = runningAction.value !== null;
  return (
    <>
      {choices.length > 1 && !isBusy && (
        <div class="choices" role="radiogroup" aria-label={of}>
          {choices.map(({ title }) => (
            <label key={title}>
              <input
                type="radio"
                name="choice"
                checked={title === chosen.value}
                onChange={() => {
                  chosen.value = title;
                }}
              />
              {title}
            </label>
          ))}
        </div>
      )}
      {/* The form is hidden rather than removed, so that rejected input can be corrected. */}
      <div hidden={isBusy}>
        {choice !== undefined && <Proposal key={choice.title} choice={choice} />}
        {session.value === null && <LoginForm />}
      </div>
      <Progress />
    </>
  );
}

function Proposal({ choice: { title, action, fields } }: { choice: Choice }) {
  // What counts as changed must not shift when somebody else changes the VM while the form is open.
  const firsts = useRef(Object.fromEntries(fields.map(({ name, first }) => [name, first]))).current;
  const values = useSignal<Record<string, string>>(firsts);
  const sent = fields.flatMap(({ name, isRule }): [string, string][] => {
    const value = values.value[name] ?? "";
    // An unchanged field of a policy would undo what somebody else has set meanwhile.
    if (action["action"] === "vm.policy" && value === firsts[name]) return [];
    return [[name, isRule === true ? value.trim() || "default" : value]];
  });
  const request = { ...action, ...Object.fromEntries(sent) };
  const { xml } = values.value;
  const isFilled = sent.every(([, value]) => value !== "") && (sent.length > 0 || fields.length === 0);
  const isTooLarge = new Blob([xml ?? ""]).size > DEFINITION_LIMIT_BYTES;
  // A definition is too long for a query string, and only an operator gets its plan.
  const isPosted = xml !== undefined && isFilled && !isTooLarge && session.value?.role === "operator";
  const query = queryOf(xml === undefined ? request : { ...request, xml: "" });
  const { answer, failure } = useAnswer<ActionPreview>(
    isPosted ? "actions/preview" : isFilled || xml !== undefined ? `actions?${query}` : null,
    // An operator may get a more exact preview.
    session.value?.role,
    0,
    {
      payload: isPosted ? request : undefined,
      delayMs: action["action"] === "vm.define" ? TYPING_PAUSE_MS : 0,
    },
  );
  const hosts = hostNames.value.keeping([request["vm"] ?? ""]);
  // The dialog calls the host by its name, so that name is what confirms it.
  const isHostTyped = action["node"] !== undefined && answer?.typed === action["node"];
  const confirmation = isHostTyped ? hosts.short(Number(action["node"])) : (answer?.typed ?? null);
  return (
    <ActionForm
      action={action["action"] ?? ""}
      title={answer === null ? null : title}
      phrase={confirmation}
      isValid={isFilled && !isTooLarge}
      isHidden={runningAction.value !== null}
      onConfirm={() => void runAction({ ...request, ...answer?.limits })}
    >
      {fields.map((field) => (
        <Input
          key={field.name}
          field={field}
          value={values.value[field.name] ?? ""}
          onValue={(value) => {
            values.value = { ...values.value, [field.name]: value };
          }}
        />
      ))}
      {isTooLarge && (
        <p class="obstacle" role="alert">
          <Mark tone="bad" label="" /> That is longer than {DEFINITION_LIMIT_BYTES / 1024} KiB, which no
          definition may be.
        </p>
      )}
      {isFilled && answer === null && failure === null && <p class="faint">Finding out what it would do …</p>}
      {failure !== null && <p>{failureLine(failure, hosts)}</p>}
      {answer !== null && <Preview preview={answer} hosts={hosts} />}
    </ActionForm>
  );
}

function Preview({ preview, hosts }: { preview: ActionPreview; hosts: HostNames }) {
  const { effects, obstacles, command } = preview;
  return (
    <>
      {effects.map((text) => (
        <p key={text}>{hosts.inText(text)}</p>
      ))}
      {obstacles.map((text) => (
        <p key={text} class="obstacle">
          <Mark tone="warn" label="Warning:" /> {hosts.inText(text)}
        </p>
      ))}
      <Command text={hosts.inText(command)} />
    </>
  );
}

function Input({
  field: { label, form, example, isRule = false },
  value,
  onValue,
}: {
  field: Field;
  value: string;
  onValue: (value: string) => void;
}) {
  const onInput = (event: { currentTarget: { value: string } }) => onValue(event.currentTarget.value);
  if (form === "text") {
    return (
      <label class="text">
        {label}
        <textarea rows={12} spellcheck={false} required value={value} onInput={onInput} />
      </label>
    );
  }
  return (
    <label class={isRule || form === "line" ? "wide-field" : undefined}>
      {" "}
      {label} {form === "number" && <input type="number" min="0" required value={value} onInput={onInput} />}
      {form === "line" && (
        <input
          type="text"
          autocomplete="off"
          required={!isRule}
          placeholder={example}
          value={value}
          onInput={onInput}
        />
      )}
      {typeof form !== "string" && (
        <select value={value} onChange={onInput}>
          {form.map((option) => (
            <option key={option.value} value={option.value}>
              {option.text}
            </option>
          ))}
        </select>
      )}
    </label>
  );
}

function Progress() {
  const outcome = useLostFocus<HTMLParagraphElement>(runningAction.value === null);
  if (runningAction.value === null) return null;
  const { output, end } = runningAction.value;
  const { tone, text } = OUTCOMES[end];
  return (
    <>
      <pre aria-live="polite">{output === "" ? "…" : output}</pre>
      <p class="outcome" role="status" tabIndex={-1} ref={outcome}>
        <Mark tone={tone} label="" /> {text}
      </p>
      {tone === "bad" && (
        <button
          type="button"
          onClick={() => {
            runningAction.value = null;
          }}
        >
          Change it
        </button>
      )}
    </>
  );
}
