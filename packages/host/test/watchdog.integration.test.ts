/** The real driver on a directory in place of sysfs, for boards that no lab has. */
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mentioning, temporaryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, expect, it } from "vitest";
import { createRealWatchdog } from "../src/index.ts";
import { monotonicNowUs } from "../src/tools/host-context.ts";

const HPE = "HPE iLO2+ HW Watchdog Timer";

/** Takes wdctl's command line. Like the kernel, it drops a pretimeout that does not fit the new timeout. */
const WDCTL = `cd "$0" || exit 1
echo "$3" > timeout
if [ -e pretimeout ] && [ ! -e keeps-pretimeout ] && [ "$3" -le "$(cat pretimeout)" ]; then echo 0 > pretimeout; fi
echo active > state
echo "MAGICCLOSE Supports 0 0"`;

let sysfs: string;
beforeEach(() => {
  sysfs = temporaryDirectory();
});
afterEach(() => rmSync(sysfs, { recursive: true, force: true }));

function board(files: Record<string, string>) {
  const [directory, device] = [join(sysfs, "class/watchdog/watchdog0"), join(sysfs, "device")];
  for (const path of [directory, join(sysfs, "dev/char")]) mkdirSync(path, { recursive: true });
  // An ordinary file has the device number 0:0.
  writeFileSync(device, "");
  symlinkSync(directory, join(sysfs, "dev/char/0:0"));
  for (const [name, text] of Object.entries({ state: "inactive", timeout: "30", nowayout: "0", ...files }))
    writeFileSync(join(directory, name), `${text}\n`);
  const context = { nowUs: monotonicNowUs, commandPrefix: ["sh", "-c", WDCTL, directory] };
  return {
    watchdog: createRealWatchdog(context, { device, softdog: false, sysfs }),
    read: (name: string) => readFileSync(join(directory, name), "utf8").trim(),
    feeds: () => readFileSync(device).length,
  };
}

it("arms HPE's watchdog without the pretimeout that would crash the host a second after each feed", async () => {
  const { watchdog, read } = board({ identity: HPE, pretimeout: "9" });
  expect(await watchdog.arm(10_000)).toBe(10_000);
  watchdog.close();
  expect([read("timeout"), read("pretimeout")]).toEqual(["10", "0"]);
});

it("does not arm a watchdog that keeps its pretimeout", async () => {
  const { watchdog, feeds } = board({ identity: "other", pretimeout: "9", "keeps-pretimeout": "" });
  await expect(watchdog.arm(10_000)).rejects.toMatchObject({
    code: "WATCHDOG_UNUSABLE",
    hint: expect.stringMatching(mentioning("wdctl --setpretimeout 0")),
  });
  expect(feeds()).toBe(0);
});

it.each([
  ["iTCO_wdt", false],
  ["wdat_wdt", false],
  [HPE, true],
])("knows whether %s resets the host at its timeout", async (identity, isOnTime) => {
  const { watchdog } = board({ identity });
  expect(await watchdog.arm(10_000)).toBe(10_000);
  expect(watchdog.isOnTime()).toBe(isOnTime);
  watchdog.close();
});
