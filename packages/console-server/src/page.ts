import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { QuorateError } from "@quorate/contracts";

const PAGE = "packages/console/dist";

/** The only static files that are served: the page's assets and the OpenAPI document. */
const FILES = new Map([
  ["/", { path: `${PAGE}/index.html`, type: "text/html; charset=utf-8" }],
  ["/console.js", { path: `${PAGE}/console.js`, type: "text/javascript; charset=utf-8" }],
  ["/console.css", { path: `${PAGE}/console.css`, type: "text/css; charset=utf-8" }],
  ["/icon.svg", { path: `${PAGE}/icon.svg`, type: "image/svg+xml" }],
  ["/openapi.json", { path: "services/journal/dist/openapi.json", type: "application/json" }],
]);

/** Returns null if the path is not a static file. Throws QuorateError TOOL_MISSING if the page was not built. */
export function pageFile(path: string): { type: string; content: Buffer } | null {
  const file = FILES.get(path);
  if (file === undefined) return null;
  try {
    return { type: file.type, content: readFileSync(findUpwards(file.path)) };
  } catch {
    const hint = "Install the package again; in a checkout: npm run setup";
    throw new QuorateError("TOOL_MISSING", "The console's page is not installed.", hint);
  }
}

/** Finds a file by searching upwards from this one, which works both in a checkout and on an installed host. */
function findUpwards(path: string): string {
  for (let directory = import.meta.dirname; ; directory = dirname(directory)) {
    const candidate = join(directory, path);
    if (existsSync(candidate) || directory === dirname(directory)) return candidate;
  }
}
