// Writes docs/reference/{decisions,events,errors}.md and docs/schemas/{events,asyncapi}.json. With --check it writes
// nothing, and fails if a file is out of date.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { decisionsMarkdown } from "./reasons/reference.ts";
import { errorsMarkdown } from "./errors/reference.ts";
import { eventsAsyncApi } from "./events/asyncapi.ts";
import { eventsJsonSchema, eventsMarkdown } from "./events/reference.ts";

const docs = join(import.meta.dirname, "../../../docs");
const files = {
  "reference/decisions.md": decisionsMarkdown(),
  "reference/events.md": eventsMarkdown(),
  "schemas/events.json": eventsJsonSchema(),
  "schemas/asyncapi.json": eventsAsyncApi(),
  "reference/errors.md": errorsMarkdown(),
};
for (const [name, content] of Object.entries(files)) {
  const path = join(docs, name);
  if (process.argv.includes("--check")) {
    let current = "";
    try {
      current = readFileSync(path, "utf8");
    } catch {
      // A missing file counts as out of date.
    }
    if (current !== content) {
      process.stderr.write(`docs/${name} is out of date\n`);
      process.exitCode = 1;
    }
  } else {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content);
  }
}
