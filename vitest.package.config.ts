// The configuration for a package's `test` script. It runs the unit tests and writes a report for
// deploy/checks/run-check.ts.
import { defineConfig } from "vitest/config";
import { unit } from "./vitest.config.ts";

export default defineConfig({
  test: {
    ...unit,
    include: ["**/test/**/*.test.ts"],
    // turbo runs one package on each core.
    maxWorkers: 1,
    reporters: ["default", ["json", { outputFile: "test-report.json" }]],
  },
});
