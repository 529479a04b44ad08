import * as fc from "fast-check";
import { expect, it } from "vitest";
import { RepeatedMessages } from "../src/bus/repeated-messages.ts";

function reader() {
  const repeated = new RepeatedMessages<object>();
  const read: string[] = [];
  const take = (subject: string, text: string) =>
    repeated.take(subject, Buffer.from(`--${text}--`).subarray(2, -2), () => {
      read.push(text);
      return parsed(text);
    });
  return { take, read };
}

function parsed(text: string): object | undefined {
  try {
    return JSON.parse(text) as object;
  } catch {
    return undefined;
  }
}

it("parses only once the messages of a subject that differ only in their sequence", () => {
  const { take, read } = reader();
  const message = (node: number, sequence: number) => JSON.stringify({ node, records: ["a"], sequence });
  for (const sequence of [9, 10, 11])
    for (const node of [2, 4])
      expect(take(`report.${node}`, message(node, sequence))).toEqual({ node, records: ["a"], sequence });
  expect(take("statement", '{"number":1}')).toBe(take("statement", '{"number":1}'));
  expect(read).toEqual([message(2, 9), message(4, 9), '{"number":1}']);
});

it("returns the same results as parsing every message", async () => {
  const heads = fc.constantFrom('{"a":1', '{"a":2', '{"a":1}', '{"a":{"b":1', '{"a":"\\', '{"sequence":5');
  const ends = fc.constantFrom(
    "",
    "}",
    ',"sequence":1}',
    ',"sequence":20}',
    ',"sequence":01}',
    ',"sequence":1}}',
  );
  await fc.assert(
    fc.property(fc.array(fc.tuple(heads, ends), { minLength: 30, maxLength: 60 }), (parts) => {
      const { take } = reader();
      for (const text of parts.map((each) => each.join(""))) expect(take("one", text)).toEqual(parsed(text));
    }),
    { numRuns: 300 },
  );
});
