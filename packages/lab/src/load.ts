import { spawn } from "node:child_process";
import type { Lab } from "./lab.ts";
import { markedEnvironment } from "./switch.ts";

/**
 * Runs each script at normal priority alongside the hosts. The processes carry the lab's marker, so `down` kills them
 * too.
 */
export function startLoad(lab: Lab, program: "sh" | "perl", scripts: readonly string[]) {
  const options = { stdio: "ignore", env: markedEnvironment(lab.place.runDir) } as const;
  const children = scripts.map((script) => spawn(program, [program === "sh" ? "-c" : "-e", script], options));
  return {
    pids: children.flatMap(({ pid }) => pid ?? []),
    [Symbol.dispose]: () => children.forEach((child) => child.kill("SIGKILL")),
  };
}
