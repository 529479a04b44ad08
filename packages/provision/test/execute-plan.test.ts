import { type ErrorCode, EXIT_CODES } from "@quorate/contracts";
import { expect, it } from "vitest";
import { executePlan, refusalError } from "../src/index.ts";

/** Runs a plan of one step that is repeated, until the hosts are found unfit after `steps` of them. */
function refusedAfter(steps: number, code: ErrorCode = "PORT_TAKEN"): Promise<unknown> {
  let done = 0;
  const act = async () => {
    done += 1;
    return { code: 0, stdout: "", stderr: "" };
  };
  const finding = {
    isFatal: true,
    code,
    host: "a",
    what: "has no free port",
    remedy: "Free it.",
  } as const;
  return executePlan(new Map(), {
    next: () => {
      if (done === steps) throw refusalError([finding]);
      return { steps: [{ kind: "install" as const, host: "a" }], act };
    },
    inspect: async () => new Map(),
    labels: { install: { begin: "Installing", done: "installed", failed: "install" } },
    progress: () => undefined,
  });
}

it.each([
  [0, true],
  [1, false],
])("a refusal after %i steps says that nothing was done: %s", async (steps, saysNothing) => {
  const error = await refusedAfter(steps).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: "PORT_TAKEN", message: expect.stringContaining("a has no free port") });
  expect(String(error).includes("Nothing was done")).toBe(saysNothing);
});

it.each(["USAGE", "UNSAFE"] as const)("a refusal exits as %s only before the first step", async (code) => {
  await expect(refusedAfter(0, code)).rejects.toMatchObject({ code });
  await expect(refusedAfter(1, code)).rejects.toMatchObject({
    code: "PARTLY_DONE",
    exitCode: EXIT_CODES.error,
  });
});
