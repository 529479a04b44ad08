import { useSignal } from "@preact/signals";
import { login } from "./session.ts";

/** The form for users who are not logged in. */
export function LoginForm() {
  const secret = useSignal("");
  const problem = useSignal("");
  const enter = async () => {
    const failure = await login(secret.value.trim().replace(/^.*#login=/, ""));
    problem.value = failure === null ? "" : `${failure.message} ${failure.hint}`;
  };
  return (
    <form
      class="login"
      aria-label="Log in"
      onSubmit={(event) => {
        event.preventDefault();
        void enter();
      }}
    >
      {location.protocol === "https:" ? (
        <p>
          Log in with your token. To create one, run <code>quorate token create NAME</code> on a host.
        </p>
      ) : (
        <p>
          Run <code>quorate console</code> on a host, and open the link that it prints, or paste it here.
        </p>
      )}
      <label>
        Link or token{" "}
        <input
          type="password"
          autocomplete="off"
          required
          value={secret.value}
          onInput={(event) => {
            secret.value = event.currentTarget.value;
          }}
        />
      </label>{" "}
      <button type="submit">Log in</button>
      {problem.value !== "" && <p role="alert">{problem.value}</p>}
    </form>
  );
}
