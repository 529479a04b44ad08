import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { projectNames } from "../../../vitest.config.ts";
import { readRequest, type Request } from "../request.ts";
import { checks } from "../table.ts";

function request(line: string, env: NodeJS.ProcessEnv = {}): Request {
  const read = readRequest(line.split(" ").filter(Boolean), env);
  if (typeof read === "string") throw new Error(read);
  return read;
}

const names = (line: string) => request(line).chosen.map(({ name }) => name);

test("the quick suite needs nothing installed", () => {
  expect(names("--suite quick")).toEqual(["format", "lint", "types", "unit"]);
  expect(request("--suite=quick").chosen.flatMap(({ needs = [] }) => needs)).toEqual([]);
});

test("CI runs what `npm test` and `npm run test:system` run, and that is every check not marked on request", () => {
  const script = readFileSync(new URL("../../../.ci/run", import.meta.url), "utf8");
  const line = /npm test --silent -- (.*)$/m.exec(script)?.[1] ?? "";
  expect(request(line).isStrict).toBe(true);
  expect(names(line)).toEqual([...names(""), ...names("--suite system")]);
  expect(checks.filter(({ name }) => !names(line).includes(name))).toMatchObject([
    { name: "vms" },
    { name: "containers" },
    { name: "qemu" },
    { name: "emulated" },
    { name: "extended" },
    { name: "distributions" },
    { name: "selinux" },
    { name: "series" },
    { name: "mutations" },
    { name: "ceph" },
    { name: "storage" },
  ]);
});

test("every vitest project has a check, and every test check has a project", () => {
  const ofChecks = checks.flatMap((check) => (check.kind === "tests" ? (check.project ?? check.name) : []));
  expect(new Set(ofChecks)).toEqual(new Set(projectNames));
});

test("--only overrides the suite, and the other arguments go to vitest", () => {
  expect(request("--suite system --only=unit,lab a.test.ts -t x")).toMatchObject({
    chosen: [{ name: "unit" }, { name: "lab" }],
    forVitest: ["a.test.ts", "-t", "x"],
  });
});

test("a check must run in CI, and when it is named", () => {
  const requests = [
    request(""),
    request("", { CI: "false" }),
    request("", { CI: "true" }),
    request("--only lab"),
  ];
  expect(requests.map(({ isStrict }) => isStrict)).toEqual([false, false, true, true]);
});

test.each(["--only", "--only lint,nothing", "--suite slow", "--only lint a.test.ts", "a.test.ts"])(
  "`%s` is refused",
  (line) => {
    expect(readRequest(line.split(" "), {})).toBeTypeOf("string");
  },
);
