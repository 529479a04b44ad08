/**
 * Makes one attempt to deliver one message. A problem is described by codes alone, because the errors of Node, a
 * server's answer and a program's output may all repeat a secret.
 */
import { spawn } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { request as httpRequest, type IncomingMessage, STATUS_CODES } from "node:http";
import { request as httpsRequest } from "node:https";
import type { Outcome } from "@quorate/core-notify";
import { httpForm, mailForm } from "./forms.ts";
import type { Notification } from "./notification.ts";
import type { Target } from "./notify-file.ts";
import { canOthersChange } from "@quorate/runtime";

const LIMIT_MS = 30_000;
const PROGRAM_RETRY_LIMIT_MS = 120_000;
const ANSWER_LIMIT_BYTES = 16_384;

/** A program that was killed may have delivered already. With the same limit it would do so again without end. */
export function limitMsOf(target: Target, isRetry: boolean): number {
  return isRetry && !("url" in target) ? PROGRAM_RETRY_LIMIT_MS : LIMIT_MS;
}

/** Never throws, and takes at most `limitMs`. */
export async function send(target: Target, notification: Notification, limitMs = LIMIT_MS): Promise<Outcome> {
  try {
    if (target.kind === "command")
      return await run(
        "the command",
        target.argv,
        `${JSON.stringify(notification)}\n`,
        variablesOf(notification),
        limitMs,
      );
    if (target.kind !== "mail") return await post(target, notification, limitMs);
    const sender = target.from === null ? [] : ["-f", target.from];
    return await run(
      "sendmail",
      [target.sendmail, "-i", ...sender, ...target.to],
      mailForm(target, notification),
      {},
      limitMs,
    );
  } catch (error) {
    return { ok: false, problem: `it could not be started (${codeOf(error)})` };
  }
}

function codeOf(error: unknown): string {
  const { code } = error as NodeJS.ErrnoException;
  return typeof code === "string" && /^[A-Z\d_]+$/.test(code) ? code : "unknown error";
}

const CONNECTION_PROBLEMS: Partial<Record<string, string>> = {
  ECONNREFUSED: "the connection was refused",
  ENOTFOUND: "its host name is not known",
  EAI_AGAIN: "the name server does not answer",
  ENETUNREACH: "there is no route to it",
  EHOSTUNREACH: "its host cannot be reached",
};

function post(
  target: Extract<Target, { url: URL }>,
  notification: Notification,
  limitMs: number,
): Promise<Outcome> | Outcome {
  const { headers, body } = httpForm(target, notification);
  let trust = {};
  try {
    if (target.caFile !== null) trust = { ca: readFileSync(target.caFile) };
  } catch (error) {
    return { ok: false, problem: `its ca_file cannot be read (${codeOf(error)})` };
  }
  const signal = AbortSignal.timeout(limitMs);
  const options = {
    method: "POST",
    headers: { ...headers, "user-agent": "Quorate" },
    agent: false,
    signal,
    ...trust,
  };
  return new Promise((resolve) => {
    let isAnswered = false;
    const request = (target.url.protocol === "https:" ? httpsRequest : httpRequest)(
      target.url,
      options,
      (response) => {
        isAnswered = true;
        let answer = "";
        response.setEncoding("utf8");
        response.on("data", (part: string) => {
          answer += part;
          if (answer.length > ANSWER_LIMIT_BYTES) response.destroy();
        });
        // The status decides, even if the rest of the answer is lost.
        response.on("error", () => undefined).on("close", () => resolve(outcomeOf(response, answer)));
      },
    );
    request.on("error", (error) => {
      if (isAnswered) return;
      const code = codeOf(error);
      const what = /CERT|SIGNATURE/.test(code) ? "its certificate is not trusted" : CONNECTION_PROBLEMS[code];
      const problem = signal.aborted
        ? `it did not answer within ${limitMs / 1000} s`
        : `${what ?? "the connection failed"} (${code})`;
      resolve({ ok: false, problem });
    });
    request.end(body);
  });
}

/** A redirect is not followed, because that would hand the token to another address. */
function outcomeOf({ statusCode = 0, headers }: IncomingMessage, answer: string): Outcome {
  if (statusCode >= 200 && statusCode < 300) return { ok: true };
  const problem = `it answered ${statusCode} ${STATUS_CODES[statusCode] ?? ""}`.trim();
  // Telegram gives the seconds in its body. The header has seconds or a date.
  const wait = headers["retry-after"] ?? /"retry_after"\s*:\s*(\d+)/.exec(answer)?.[1] ?? "";
  const retryAfterMs = /^\d+$/.test(wait) ? Number(wait) * 1000 : Date.parse(wait) - Date.now();
  return { ok: false, problem, ...(retryAfterMs > 0 ? { retryAfterMs } : {}) };
}

function variablesOf({ id, state, severity, cluster, host, title, text }: Notification): NodeJS.ProcessEnv {
  const values = Object.entries({ id, state, severity, cluster, host, title, text });
  return Object.fromEntries(values.map(([name, value]) => [`QUORATE_${name.toUpperCase()}`, value]));
}

function run(
  what: string,
  [program = "", ...args]: readonly string[],
  input: string,
  variables: NodeJS.ProcessEnv,
  limitMs: number,
): Promise<Outcome> | Outcome {
  if (!existsSync(program)) return { ok: false, problem: `${what} is not installed at its path` };
  if (canOthersChange(program))
    return {
      ok: false,
      problem: `${what} is not run, because a user other than root can change it, or a directory or link that leads to it`,
    };
  const env = {
    PATH: "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    HOME: "/root",
    LANG: "C.UTF-8",
  };
  // The program gets its own process group, so that a timeout also kills its children.
  const child = spawn(program, args, {
    cwd: "/",
    env: { ...env, ...variables },
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });
  return new Promise((resolve) => {
    const end = (outcome: Outcome) => {
      clearTimeout(limit);
      resolve(outcome);
    };
    const limit = setTimeout(() => {
      try {
        if (child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
      } catch {
        // The program has just exited.
      }
      end({ ok: false, problem: `${what} did not end within ${limitMs / 1000} s` });
    }, limitMs);
    child.on("error", (error) =>
      end({ ok: false, problem: `${what} could not be started (${codeOf(error)})` }),
    );
    child.on("exit", (code, signal) =>
      end(code === 0 ? { ok: true } : { ok: false, problem: `${what} ended with ${code ?? signal}` }),
    );
    // A program need not read its input.
    child.stdin.on("error", () => undefined).end(input);
  });
}
