import type { Signal } from "@preact/signals";
import { session } from "./session.ts";

interface ConfirmProps {
  title: string;
  /** What the user must type first, or null if the button is enough. */
  phrase: string | null;
  typed: Signal<string>;
  canSubmit: boolean;
}

/** The end of an action's form: the button for an operator, or why a viewer has none. */
export function Confirm({ title, phrase, typed, canSubmit }: ConfirmProps) {
  if (session.value === null) return null;
  if (session.value.role === "viewer") return <p>{session.value.by} may only look, not change anything.</p>;
  return (
    <>
      {phrase !== null && (
        <label>
          Type <b>{phrase}</b> to confirm:{" "}
          <input
            type="text"
            autocomplete="off"
            value={typed.value}
            onInput={(event) => {
              typed.value = event.currentTarget.value;
            }}
          />
        </label>
      )}
      <button type="submit" class="primary" disabled={!canSubmit}>
        {title}
      </button>
    </>
  );
}

/** The form checks this itself, because Enter in a field submits it even for users who see no button. */
export function isConfirmed(phrase: string | null, typed: string): boolean {
  return session.value?.role === "operator" && (phrase === null || phrase === typed.trim());
}
