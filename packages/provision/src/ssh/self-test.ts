import { randomUUID } from "node:crypto";
import { SelfTestSchema } from "@quorate/contracts";
import { readJson } from "../plan/inspect/parse.ts";
import { shellScript } from "../plan/scripts/shell.ts";
import type { Finding } from "../plan/spec.ts";
import { selfTest } from "../scripts/index.embedded.ts";
import type { HostShell } from "./ssh.ts";

/** Runs the self-test on a host that has Quorate. `lacks` names the kinds of storage that the host cannot use. */
export async function selfTestOn(shell: HostShell): Promise<{ findings: Finding[]; lacks: string[] }> {
  const mark = randomUUID();
  const { stdout } = await shell.run(shellScript([selfTest], { mark }));
  const finding = (what: string, remedy: string, isFatal: boolean): Finding => ({
    code: "UNSAFE",
    host: shell.name,
    what,
    remedy,
    isFatal,
  });
  const answer = readJson(SelfTestSchema, stdout.split(`\n${mark}\n`)[1] ?? "");
  if (answer === null)
    return {
      findings: [finding("did not finish the self-test", "Run there: quorate self-test", true)],
      lacks: [],
    };
  const findings = answer.results.flatMap(({ test, outcome, detail, remedy }) => {
    const what = `${outcome === "failed" ? "fails" : "could not run"} the self-test for ${test}: ${detail.replace(/\.$/, "")}`;
    return remedy === undefined ? [] : finding(what, remedy, outcome === "failed");
  });
  return { findings, lacks: [...new Set(answer.lacks.map(({ what }) => what))] };
}
