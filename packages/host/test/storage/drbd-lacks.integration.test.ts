import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { drbdLacks } from "../../src/storage/replicated/survey.ts";

/** Asks a host that has all tools, and DRBD's module in these versions. An empty version stands for no module. */
function lacksWith(loaded: string, installed: string): Promise<string[]> {
  const script = `case "$*" in
  */sys/module/drbd/version) echo ${loaded} ;;
  *"--field version drbd") echo ${installed} ;;
esac`;
  return drbdLacks({ nowUs: () => 0, commandPrefix: ["sh", "-c", script, "host"] });
}

describe("a host that is to hold a copy", () => {
  it.each(["8.4.11", ""])("lacks nothing with DRBD 8.4 installed and '%s' loaded", async (loaded) => {
    expect(await lacksWith(loaded, "8.4.11")).toEqual([]);
  });

  it.each([
    ["is loaded", "9.2.8", "8.4.11"],
    ["would be loaded at the next boot", "8.4.11", "9.2.8"],
  ])("is unfit if DRBD 9 %s", async (_when, loaded, installed) => {
    expect(await lacksWith(loaded, installed)).toEqual([mentioning("9.2.8", "8.4")]);
  });
});
