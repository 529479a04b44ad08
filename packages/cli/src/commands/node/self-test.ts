import { EXIT_CODES, printable, SelfTestSchema } from "@quorate/contracts";
import { inspectThisHost } from "../../inspect-host.ts";
import type { CommandResult } from "../../output.ts";
import { formatTable } from "../../table.ts";

export function selfTest(): CommandResult {
  const json = SelfTestSchema.parse(inspectThisHost("self-test"));
  const rows = [
    ...json.results.flatMap(({ test, outcome, detail, remedy }) => [
      [outcome, test, detail],
      ...(remedy === undefined ? [] : [["", "", `what to do: ${remedy}`]]),
    ]),
    ...[...Map.groupBy(json.lacks, ({ what }) => what)].flatMap(([what, lacks]) =>
      lacks.map(({ detail }, index) => (index === 0 ? ["optional", what, detail] : ["", "", detail])),
    ),
  ];
  const hasFailed = json.results.some(({ outcome }) => outcome === "failed");
  return { json, text: printable(formatTable(rows)), exit: hasFailed ? EXIT_CODES.error : EXIT_CODES.ok };
}
