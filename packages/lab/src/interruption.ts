/**
 * Calls `handler` once, at the first sign that nobody waits for this program any more: a signal, or a reader such as
 * `head` that has closed the output. Node would otherwise end at the next write, and leave the lab running.
 */
export function onInterruption(handler: (cause: string) => void): void {
  let isHandled = false;
  const interrupt = (cause: string) => {
    if (isHandled) return;
    isHandled = true;
    handler(cause);
  };
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => interrupt(signal));
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => interrupt("closed output"));
}
