import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Status } from "@quorate/queries";
import { describe, expect, it } from "vitest";
import { mergedMetrics, showMetrics } from "../src/commands/status/metrics.ts";
import { nagiosResult } from "../src/commands/status/nagios.ts";

const root = join(import.meta.dirname, "../../..");

describe("integration with monitoring systems", () => {
  it("the metrics of all services are merged, with each description once", () => {
    const text = (service: string) =>
      `# HELP up 1 while\n# TYPE up gauge\nup{service="${service}",why="a } b"} 1\n\n# HELP ${service}_n n\n# TYPE ${service}_n gauge\n${service}_n 2\n`;
    expect(mergedMetrics([text("a"), text("b")], 'Zürich "1"')).toBe(
      [
        "# HELP up 1 while",
        "# TYPE up gauge",
        String.raw`up{cluster="Zürich \"1\"",service="a",why="a } b"} 1`,
        String.raw`up{cluster="Zürich \"1\"",service="b",why="a } b"} 1`,
        "# HELP a_n n",
        "# TYPE a_n gauge",
        String.raw`a_n{cluster="Zürich \"1\""} 2`,
        "# HELP b_n n",
        "# TYPE b_n gauge",
        String.raw`b_n{cluster="Zürich \"1\""} 2`,
        "",
      ].join("\n"),
    );
  });

  it("a host where no node has run since the boot reports all services as down, and fails as the released versions do", async () => {
    const missing = join(root, "no-such-directory");
    const { text, exit, json } = await showMetrics({ runDir: missing, stateDir: missing });
    expect([text.match(/^quorate_up\{.*\} 0$/gm)?.length, exit]).toEqual([5, 69]);
    expect(json).toMatchObject({ error: { code: expect.any(String) } });
  });

  it("the Nagios output is one line, with an exit code for the severity", () => {
    const status = (given: object) =>
      nagiosResult({
        summary: "All is well.",
        quorate: "yes",
        leader: 2,
        degraded: [],
        votes: { present: 3, total: 3, quorum: 2 },
        machines: null,
        ...given,
      } as unknown as Status);
    expect(status({})).toMatchObject({
      exit: 0,
      text: "QUORATE OK - All is well. | votes=3;;;0;3 degraded=0\n",
    });
    const degraded = [{ code: "X", message: "A disk\nis | full." }];
    expect(status({ degraded })).toMatchObject({
      exit: 1,
      text: "QUORATE WARNING - All is well. A disk is / full. | votes=3;;;0;3 degraded=1\n",
    });
    expect([status({ leader: null }).exit, status({ quorate: "no" }).exit]).toEqual([2, 2]);
    expect(status({ quorate: "unknown", leader: null }).exit).toBe(3);
  });

  it("the alert rules and the dashboard use only metrics that exist", () => {
    const sources = globSync("{packages,services}/*/src/**/*.ts", { cwd: root })
      .map((file) => readFileSync(join(root, file), "utf8"))
      .join("\n");
    const asked = ["quorate.rules.yml", "grafana-dashboard.json"].flatMap((name) => {
      const text = readFileSync(join(root, "deploy/monitoring", name), "utf8");
      return text.match(/quorate_[a-z_]+/g) ?? [];
    });
    const missing = [...new Set(asked)].filter((name) => !sources.includes(name.replace(/_bucket$/, "")));
    expect([asked.length > 20, missing]).toEqual([true, []]);
  });
});
