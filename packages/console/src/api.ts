/** Fetches data from the node's API, and keeps it fresh while it is displayed. */
import { useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";

export interface Failure {
  code: string;
  message: string;
  hint: string;
}

export interface FetchResult<Answer> {
  answer: Answer | null;
  failure: Failure | null;
}

/**
 * Sends a GET request, or a POST if there is a `payload`. Throws a Failure, which is the server's own if it sent one.
 */
export async function ask<Answer>(path: string, payload?: object): Promise<Answer> {
  let body: unknown = null;
  try {
    const headers = { "content-type": "application/json" };
    const sent = payload === undefined ? {} : { method: "POST", headers, body: JSON.stringify(payload) };
    const response = await fetch(`/api/v1/${path}`, sent);
    body = await response.json();
    if (response.ok) return body as Answer;
  } catch {
    // The failure is thrown below.
  }
  // eslint-disable-next-line typescript/only-throw-error -- it is shown, never logged
  throw failureOf(body);
}

export function failureOf(body: unknown): Failure {
  const silent = {
    code: "UNREACHABLE",
    message: "This node does not answer.",
    hint: "Check that it runs: systemctl status quorate",
  };
  return (body as { error?: Failure } | null)?.error ?? silent;
}

/**
 * Fetches `path`, and again whenever `when` changes and every `everyMs` (0 turns polling off). A null path fetches
 * nothing. With a `payload` the request is a POST. With `delayMs` it is sent once it has not changed for that long.
 */
export function useAnswer<Answer>(
  path: string | null,
  when: unknown = null,
  everyMs = 0,
  { payload, delayMs = 0 }: { payload?: object | undefined; delayMs?: number } = {},
): FetchResult<Answer> {
  const request = JSON.stringify([path, payload]);
  const result = useSignal<FetchResult<Answer> & { request: string | null }>({
    request: null,
    answer: null,
    failure: null,
  });
  useEffect(() => {
    if (path === null) return undefined;
    let isOver = false;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const poll = async () => {
      let now: FetchResult<Answer>;
      try {
        now = { answer: await ask<Answer>(path, payload), failure: null };
      } catch (error) {
        now = { answer: null, failure: error as Failure };
      }
      if (isOver) return;
      result.value = { request, ...now };
      if (everyMs > 0) timer = setTimeout(() => void poll(), everyMs);
    };
    if (delayMs > 0) timer = setTimeout(() => void poll(), delayMs);
    else void poll();
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [request, when, everyMs]);
  // The answer to an earlier request must not be shown for the current one.
  return result.value.request === request ? result.value : { answer: null, failure: null };
}

export function queryOf(parameters: Record<string, string>): string {
  return new URLSearchParams(parameters).toString();
}
