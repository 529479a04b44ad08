import { expect, it } from "vitest";
import { z } from "zod";
import { createApp } from "../src/app.ts";
import { responses } from "../src/routes/responses.ts";

it.each([
  ["a newer host's extra field", { state: "running", since: 7 }],
  ["a newer host's unknown value", { state: "paused" }],
  ["an older host's missing field", {}],
])("sends a response with %s unchanged", async (_what, data) => {
  const app = createApp();
  const response = responses(z.object({ state: z.enum(["running"]) }));
  app.get("/", { schema: { response } }, () => data);
  const answer = await app.inject("/");
  expect([answer.statusCode, answer.json()]).toEqual([200, data]);
});
