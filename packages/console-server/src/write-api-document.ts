// A step of the journal's build. It writes dist/openapi.json, which the console serves as a static file.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { apiDocument } from "./api-document.ts";

const directory = join(process.cwd(), "dist");
mkdirSync(directory, { recursive: true });
writeFileSync(join(directory, "openapi.json"), `${JSON.stringify(await apiDocument())}\n`);
