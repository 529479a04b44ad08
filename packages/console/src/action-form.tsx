import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useLostFocus } from "./focus.ts";
import { session } from "./session.ts";

interface ActionFormProps {
  /** The button's text, or null while there is nothing to confirm. */
  title: string | null;
  /** What the user must type first, or null if the button is enough. */
  phrase: string | null;
  isValid: boolean;
  isHidden?: boolean;
  onConfirm: () => void;
  children: ComponentChildren;
}

/** A form that only an operator can submit. */
export function ActionForm({
  title,
  phrase,
  isValid,
  isHidden = false,
  onConfirm,
  children,
}: ActionFormProps) {
  const typed = useSignal("");
  const form = useLostFocus<HTMLFormElement>(`${session.value?.by} ${isHidden}`);
  const role = title === null ? undefined : session.value?.role;
  // The check cannot be left to the button: Enter in a field also submits the form, even for users who see no button.
  const canSubmit = role === "operator" && isValid && (phrase === null || phrase === typed.value.trim());
  return (
    <form
      ref={form}
      class="proposal"
      onSubmit={(event) => {
        event.preventDefault();
        if (canSubmit) onConfirm();
      }}
    >
      {children}
      {role === "viewer" && <p>{session.value?.by} may only look, not change anything.</p>}
      {role === "operator" && phrase !== null && (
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
      {role === "operator" && (
        <button type="submit" class="primary" disabled={!canSubmit}>
          {title}
        </button>
      )}
    </form>
  );
}
