/** Programs that run in one of the lab's network namespaces, and whose functions the benchmark calls. */
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { setPriority } from "node:os";
import { DIE_WITH_PARENT, inNamespaces } from "../../packages/lab/src/command.ts";
import type { Lab } from "../../packages/lab/src/lab.ts";
import { orNull } from "../../packages/lab/src/or-null.ts";
import { markedEnvironment } from "../../packages/lab/src/switch.ts";

type Functions = Record<string, (argument: never) => unknown>;
type Call = { id: number; name: string; argument: never };
type Reply = { id: number; result?: unknown; error?: string };

export interface Helper<Served extends Functions> {
  readonly pid: number;
  call<Name extends keyof Served & string>(
    name: Name,
    ...argument: Parameters<Served[Name]>
  ): Promise<Awaited<ReturnType<Served[Name]>>>;
}

/** A helper that waited for a CPU would be taken for a slow host. */
const NICE = -15;

/** Starts `file` in the network namespace of `networkPid`. It ends with the lab. */
export function startHelper<Served extends Functions>(
  lab: Lab,
  networkPid: number,
  file: string,
  args: readonly string[],
): Helper<Served> {
  const node = [...DIE_WITH_PARENT, process.execPath, "--disable-warning=ExperimentalWarning", file, ...args];
  const [command = "", ...rest] = inNamespaces(networkPid, "network", node);
  const child = spawn(command, rest, {
    detached: true,
    stdio: ["ignore", "inherit", "inherit", "ipc"],
    env: markedEnvironment(lab.place.runDir),
  });
  const calls: PromiseWithResolvers<never>[] = [];
  child.on("message", ({ id, result, error }: Reply) => {
    if (error === undefined) calls[id]?.resolve(result as never);
    else calls[id]?.reject(new Error(error));
  });
  child.on("exit", () => {
    for (const { reject } of calls) reject(new Error(`${file} has ended`));
  });
  return {
    pid: child.pid ?? 0,
    call(name, ...[argument]) {
      const call = Promise.withResolvers<never>();
      child.send({ id: calls.push(call) - 1, name, argument }, (error) => error && call.reject(error));
      return call.promise;
    },
  };
}

/** The helper's side of `startHelper`. */
export function serve(functions: Functions): void {
  setPriority(NICE);
  // Where the kernel groups processes by session, only the priority of that group counts against other sessions.
  orNull(() => writeFileSync("/proc/self/autogroup", String(NICE)));
  process.on("message", ({ id, name, argument }: Call) => {
    Promise.try(() => functions[name]?.(argument)).then(
      (result) => process.send?.({ id, result }),
      (error: unknown) => process.send?.({ id, error: String(error) }),
    );
  });
}
