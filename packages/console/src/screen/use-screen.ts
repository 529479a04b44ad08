/** Keeps a VM's screen connected, wherever the VM runs. */
import type RFB from "@novnc/novnc";
import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import type { Failure } from "../api.ts";
import { renew } from "../session.ts";
import { connectScreen, type ScreenEvents } from "./connection.ts";

export type ScreenState =
  | { kind: "connecting" }
  | { kind: "shown"; viewer: RFB }
  | { kind: "password"; send: (password: string) => void }
  /** Without `retry`, it is tried again automatically. */
  | { kind: "failed"; failure: Failure; retry?: () => void };

const FIRST_RETRY_MS = 500;
const LONGEST_RETRY_MS = 5000;
/** A logout in another tab may go to another host, of which this screen's host learns nothing. */
const SESSION_CHECK_MS = 5000;
/** Waiting does not cure these. */
const LASTING = new Set([
  "DEFINITION_BROKEN",
  "LOGIN_REFUSED",
  "MACHINE_UNKNOWN",
  "MESSAGE_INVALID",
  "NO_HANDSHAKE",
  "NOT_LOADED",
  "PASSWORD_REFUSED",
]);
/**
 * How often a screen that has worked is tried again even after such a failure. A QEMU that is starting listens before
 * libvirt has set its password, and one that is ending may cut a handshake short.
 */
const SPARE_ATTEMPTS = 4;

/** A change of `host` reconnects at once, because a host that has failed closes nothing. */
export function useScreen(vm: string, host: number | null) {
  const target = useRef<HTMLDivElement>(null);
  const state = useSignal<ScreenState>({ kind: "connecting" });
  /** It is kept for the next connection, in memory only. */
  const password = useRef<string | null>(null);
  const spareAttempts = useRef(0);
  useEffect(() => {
    let attempt = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    let waitMs = FIRST_RETRY_MS;
    const connect = () => {
      attempt = new AbortController();
      if (target.current !== null) void connectScreen(target.current, vm, events, attempt.signal);
    };
    const begin = () => {
      state.value = { kind: "connecting" };
      connect();
    };
    const events: ScreenEvents = {
      onShown(viewer) {
        spareAttempts.current = SPARE_ATTEMPTS;
        waitMs = FIRST_RETRY_MS;
        state.value = { kind: "shown", viewer };
      },
      onPasswordNeeded(answer) {
        const send = (typed: string) => {
          password.current = typed;
          state.value = { kind: "connecting" };
          answer(typed);
        };
        if (password.current === null) state.value = { kind: "password", send };
        else send(password.current);
      },
      onEnd(failure) {
        const isLasting = failure !== null && LASTING.has(failure.code);
        if (isLasting && (spareAttempts.current === 0 || failure.code === "LOGIN_REFUSED")) {
          if (failure.code === "PASSWORD_REFUSED") password.current = null;
          state.value = { kind: "failed", failure, retry: begin };
          return;
        }
        if (isLasting) spareAttempts.current -= 1;
        state.value = failure === null || isLasting ? { kind: "connecting" } : { kind: "failed", failure };
        timer = setTimeout(connect, waitMs);
        waitMs = Math.min(2 * waitMs, LONGEST_RETRY_MS);
      },
    };
    begin();
    const sessionCheck = setInterval(() => void renew(), SESSION_CHECK_MS);
    return () => {
      clearInterval(sessionCheck);
      clearTimeout(timer);
      attempt.abort();
    };
  }, [vm, host]);
  return { target, state: state.value };
}
