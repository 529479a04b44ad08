import { mayRun, ROLE_RIGHTS } from "@quorate/contracts/console-roles";
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useLostFocus } from "./focus.ts";
import { session } from "./session.ts";

interface ActionFormProps {
  /** The name of the action in the API. */
  action: string;
  /** The button's text, or null while there is nothing to confirm. */
  title: string | null;
  /** What the user must type first, or null if the button is enough. */
  phrase: string | null;
  isValid: boolean;
  isHidden?: boolean;
  onConfirm: () => void;
  children: ComponentChildren;
}

/** A form that only a user whose role allows its action can submit. */
export function ActionForm({
  action,
  title,
  phrase,
  isValid,
  isHidden = false,
  onConfirm,
  children,
}: ActionFormProps) {
  const typed = useSignal("");
  const form = useLostFocus<HTMLFormElement>(`${session.value?.by} ${isHidden}`);
  const user = title === null ? null : session.value;
  const isAllowed = user !== null && mayRun(user.role, action);
  // The check cannot be left to the button: Enter in a field also submits the form, even for users who see no button.
  const canSubmit = isAllowed && isValid && (phrase === null || phrase === typed.value.trim());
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
      {user !== null && !isAllowed && <p>{`${user.by} ${ROLE_RIGHTS[user.role]}.`}</p>}
      {isAllowed && phrase !== null && (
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
      {isAllowed && (
        <button type="submit" class="primary" disabled={!canSubmit}>
          {title}
        </button>
      )}
    </form>
  );
}
