import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { QuorateError } from "@quorate/contracts";

const PAGE = "packages/console/dist";

/** All that a browser may load, from this host alone; and what programs read about the API. */
const FILES = new Map([
  ["/", { path: `${PAGE}/index.html`, type: "text/html; charset=utf-8" }],
  ["/console.js", { path: `${PAGE}/console.js`, type: "text/javascript; charset=utf-8" }],
  ["/console.css", { path: `${PAGE}/console.css`, type: "text/css; charset=utf-8" }],
  ["/icon.svg", { path: `${PAGE}/icon.svg`, type: "image/svg+xml" }],
  ["/openapi.json", { path: "services/journal/dist/openapi.json", type: "application/json" }],
]);

/** Null for what is none of them. Throws QuorateError TOOL_MISSING where the page was not built. */
export function pageFile(path: string): { type: string; content: Buffer } | null {
  const file = FILES.get(path);
  if (file === undefined) return null;
  try {
    return { type: file.type, content: readFileSync(placeOf(file.path)) };
  } catch {
    const hint = "Install the package again; in a checkout: npm run setup";
    throw new QuorateError("TOOL_MISSING", "The console's page is not installed.", hint);
  }
}

/** Beside the services, in a checkout as on a host. */
function placeOf(path: string): string {
  for (let directory = import.meta.dirname; ; directory = dirname(directory)) {
    const place = join(directory, path);
    if (existsSync(place) || directory === dirname(directory)) return place;
  }
}
