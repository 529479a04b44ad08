import { expect, test } from "vitest";
import { scheduleOf, type Slot } from "../schedule.ts";
import { checks } from "../table.ts";

const namesOf = (slots: readonly Slot[]) =>
  slots.map(({ check, beside }) => [check, ...beside].map(({ name }) => name));

function schedule(...names: string[]) {
  const { background, duringSetup, shared, alone } = scheduleOf(
    checks.filter(({ name }) => names.includes(name)),
  );
  return {
    background: background.map(({ name }) => name),
    duringSetup: namesOf(duringSetup),
    shared: namesOf(shared),
    alone: namesOf(alone),
  };
}

test("every check is scheduled exactly once", () => {
  const names = checks.map(({ name }) => name);
  expect(
    Object.values(schedule(...names))
      .flat(2)
      .toSorted(),
  ).toEqual(names.toSorted());
});

test("background checks share the computer only with checks that tolerate load", () => {
  expect(
    schedule("lint", "unit", "simulation", "smoke", "lab", "vms", "hosts", "containers", "qemu"),
  ).toEqual({
    background: ["lint", "simulation"],
    duringSetup: [["unit"]],
    shared: [["vms"], ["containers", "qemu"]],
    alone: [["smoke"], ["lab"], ["hosts"]],
  });
});

test("a check keeps its own place if nothing is chosen that it could run beside", () => {
  expect(schedule("simulation", "lab", "qemu")).toEqual({
    background: [],
    duringSetup: [["simulation"]],
    shared: [],
    alone: [["lab"], ["qemu"]],
  });
});
