import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import type { FastifyPluginAsync } from "fastify";

const PAGE = "packages/console/dist";

/** The only static files that are served: the page's assets and the OpenAPI document. */
const FILES = new Map([
  ["/", { path: `${PAGE}/index.html`, type: "text/html; charset=utf-8" }],
  ["/console.js", { path: `${PAGE}/console.js`, type: "text/javascript; charset=utf-8" }],
  ["/novnc.js", { path: `${PAGE}/novnc.js`, type: "text/javascript; charset=utf-8" }],
  ["/console.css", { path: `${PAGE}/console.css`, type: "text/css; charset=utf-8" }],
  ["/icon.svg", { path: `${PAGE}/icon.svg`, type: "image/svg+xml" }],
  ["/openapi.json", { path: "services/journal/dist/openapi.json", type: "application/json" }],
]);

export const pageRoutes: FastifyPluginAsync = async (app) => {
  for (const [url, { path, type }] of FILES) {
    app.get(url, (_request, reply) => {
      const content = readInstalled(path);
      return reply.type(type).send(content);
    });
  }
};

/** Throws QuorateError TOOL_MISSING if the page was not built. */
function readInstalled(path: string): Buffer {
  try {
    return readFileSync(findUpwards(path));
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
