import { expect, test } from "vitest";
import { scheduleOf, type Slot } from "../schedule.ts";
import { checks } from "../table.ts";

const namesOf = (slots: readonly Slot[]) =>
  slots.map(({ check, beside }) => [check, ...beside].map(({ name }) => name));

function schedule(...names: string[]) {
  const { duringSetup, afterSetup } = scheduleOf(checks.filter(({ name }) => names.includes(name)));
  return { duringSetup: namesOf(duringSetup), afterSetup: namesOf(afterSetup) };
}

test("every check is scheduled exactly once", () => {
  const names = checks.map(({ name }) => name);
  expect(
    Object.values(schedule(...names))
      .flat(2)
      .toSorted(),
  ).toEqual(names.toSorted());
});

test("a check runs beside the one that it names", () => {
  expect(schedule("lint", "simulation", "lab", "containers", "qemu")).toEqual({
    duringSetup: [["lint"]],
    afterSetup: [["lab"], ["containers", "simulation", "qemu"]],
  });
});

test("a check keeps its own place if the one that it names is not chosen", () => {
  expect(schedule("simulation", "lab", "qemu")).toEqual({
    duringSetup: [["simulation"]],
    afterSetup: [["lab"], ["qemu"]],
  });
});
