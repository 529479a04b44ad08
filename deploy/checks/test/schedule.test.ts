import { expect, test } from "vitest";
import { scheduleOf } from "../schedule.ts";
import { type Check, checks } from "../table.ts";

const namesOf = (some: readonly Check[]) => some.map(({ name }) => name);

function schedule(...names: string[]) {
  const { background, duringSetup, shared, alone } = scheduleOf(
    checks.filter(({ name }) => names.includes(name)),
  );
  return {
    background: namesOf(background),
    duringSetup: namesOf(duringSetup),
    shared: namesOf(shared),
    alone: namesOf(alone),
  };
}

test("every check is scheduled exactly once", () => {
  const names = checks.map(({ name }) => name);
  expect(
    Object.values(schedule(...names))
      .flat()
      .toSorted(),
  ).toEqual(names.toSorted());
});

test("background checks share the computer only with checks that tolerate load", () => {
  expect(schedule("format", "unit", "simulation", "integration", "privileged", "hosts")).toEqual({
    background: ["unit", "simulation"],
    duringSetup: ["format"],
    shared: ["privileged"],
    alone: ["integration", "hosts"],
  });
});

test("a background check runs first if nothing is chosen that it could run beside", () => {
  expect(schedule("simulation", "hosts")).toEqual({
    background: [],
    duringSetup: ["simulation"],
    shared: [],
    alone: ["hosts"],
  });
});
