import { mayOperateVms, ROLE_RIGHTS } from "@quorate/contracts/console-roles";
import type { HostNames } from "@quorate/contracts/host-names";
import { useEffect, useRef } from "preact/hooks";
import { machines } from "../feed.ts";
import { failureLine, hostNames } from "../hosts.ts";
import { LoginForm } from "../login.tsx";
import { Marked } from "../mark.tsx";
import { vmLink } from "../route.ts";
import { session } from "../session.ts";
import { stateOf, toneOfVm } from "../vm/state.ts";
import { WithCode } from "../with-code.tsx";
import { type ScreenState, useScreen } from "./use-screen.ts";

/** Shows a VM's screen to a user whose role allows it. */
export function ScreenPage({ vm }: { vm: string }) {
  const line = machines.value?.machines.find((each) => each.vm === vm);
  const hosts = hostNames.value.keeping([vm]);
  // A poll that fails leaves no list of VMs, which is no reason to reconnect.
  const host = useRef<number | null>(null);
  if (line !== undefined) host.current = line.node;
  const user = session.value;
  return (
    <section class="card" aria-label="Screen">
      <header class="title">
        <h1 tabIndex={-1}>
          Screen of <a href={vmLink(vm)}>{vm}</a>
        </h1>
        {line !== undefined && <Marked tone={toneOfVm(line)} text={stateOf(line, hosts)} />}
      </header>
      {user === null && <p>Log in as an operator or a vm-operator to see the screen.</p>}
      {user === null && <LoginForm />}
      {user !== null && !mayOperateVms(user.role) && <p>{`${user.by} ${ROLE_RIGHTS[user.role]}.`}</p>}
      {user !== null && mayOperateVms(user.role) && <Screen vm={vm} host={host.current} hosts={hosts} />}
    </section>
  );
}

function Screen({ vm, host, hosts }: { vm: string; host: number | null; hosts: HostNames }) {
  const { target, state } = useScreen(vm, host);
  const viewer = state.kind === "shown" ? state.viewer : null;
  useEffect(() => viewer?.focus({ preventScroll: true }), [viewer]);
  const typeButton = useRef<HTMLButtonElement>(null);
  const leaveKeys = useLeaveKeys(() => typeButton.current?.focus());
  return (
    <>
      <div class="toolbar">
        <div class="choices" role="status">
          <Progress state={state} host={host} hosts={hosts} />
        </div>
        {viewer !== null && (
          <div class="choices">
            <span class="faint">Ctrl+Alt+Shift releases the keyboard.</span>
            <button type="button" ref={typeButton} onClick={() => viewer.focus()}>
              Type
            </button>
            <button type="button" onClick={() => viewer.sendCtrlAltDel()}>
              Send Ctrl+Alt+Del
            </button>
            <button
              type="button"
              onClick={() => void target.current?.requestFullscreen().then(() => viewer.focus())}
            >
              Full screen
            </button>
          </div>
        )}
      </div>
      {state.kind === "password" && <PasswordForm onPassword={state.send} />}
      <div class="screen" ref={target} {...leaveKeys} />
    </>
  );
}

/** The guest gets Tab too, so the keyboard needs another way out. It acts on release, so that no key sticks in the guest. */
function useLeaveKeys(leave: () => void) {
  const isPressed = useRef(false);
  return {
    onKeyDownCapture: ({ ctrlKey, altKey, shiftKey, code }: KeyboardEvent) => {
      isPressed.current = ctrlKey && altKey && shiftKey && /^(?:Control|Alt|Shift)/.test(code);
    },
    onKeyUpCapture: ({ ctrlKey, altKey, shiftKey }: KeyboardEvent) => {
      if (!isPressed.current || ctrlKey || altKey || shiftKey) return;
      isPressed.current = false;
      leave();
    },
  };
}

function Progress({ state, host, hosts }: { state: ScreenState; host: number | null; hosts: HostNames }) {
  if (state.kind === "connecting") return <Marked tone="busy" text="Connecting …" />;
  if (state.kind === "password") return <Marked tone="warn" text="Its VNC display asks for a password." />;
  if (state.kind === "shown")
    return <Marked tone="good" text={host === null ? "Connected" : `Connected to ${hosts.of(host)}`} />;
  return (
    <>
      <p>
        <WithCode text={failureLine(state.failure, hosts)} />
      </p>
      {state.retry === undefined ? (
        <Marked tone="busy" text="This page keeps trying." />
      ) : (
        <button type="button" onClick={state.retry}>
          Try again
        </button>
      )}
    </>
  );
}

function PasswordForm({ onPassword }: { onPassword: (password: string) => void }) {
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => field.current?.focus(), []);
  return (
    <form
      class="choices"
      onSubmit={(event) => {
        event.preventDefault();
        onPassword(field.current?.value ?? "");
      }}
    >
      <label>
        VNC password <input ref={field} type="password" autocomplete="off" required />
      </label>
      <button type="submit">Connect</button>
    </form>
  );
}
