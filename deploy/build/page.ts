// Builds the console's page: `node page.ts` in packages/console writes static files to dist/. Their size is limited, so
// that the page loads over a slow link to an overloaded host.
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { createRequire } from "node:module";
import { gzipSync } from "node:zlib";
import { build } from "rolldown";

const GZIP_LIMIT_BYTES = 60_000;
/** noVNC is loaded only for a screen, and so does not count. A file of its own also keeps its licence apart from ours. */
const NOVNC = { name: "@novnc/novnc", file: "novnc.js" };

const directory = process.cwd();
const target = join(directory, "dist");
await build({
  input: join(directory, "src/main.tsx"),
  cwd: directory,
  platform: "browser",
  logLevel: "warn",
  external: [NOVNC.name],
  output: {
    paths: { [NOVNC.name]: `./${NOVNC.file}` },
    file: join(target, "console.js"),
    format: "esm",
    minify: true,
    sourcemap: "hidden",
    codeSplitting: false,
  },
});
const viewer = createRequire(join(directory, "package.json")).resolve(NOVNC.name);
const { version } = JSON.parse(readFileSync(join(dirname(viewer), "../package.json"), "utf8")) as {
  version: string;
};
await build({
  input: viewer,
  cwd: directory,
  platform: "browser",
  logLevel: "warn",
  output: {
    file: join(target, NOVNC.file),
    format: "esm",
    minify: true,
    sourcemap: "hidden",
    // The MPL asks that each recipient be told where the source is.
    postBanner: `/*! noVNC, (C) The noVNC authors, MPL-2.0. Source and licences: https://www.npmjs.com/package/${NOVNC.name}/v/${version} */`,
  },
});
cpSync(join(directory, "assets"), target, { recursive: true });
const styles = readdirSync(join(directory, "styles")).sort();
writeFileSync(
  join(target, "console.css"),
  styles.map((name) => readFileSync(join(directory, "styles", name), "utf8")).join(""),
);
const bytes = readdirSync(target)
  .filter((name) => !name.endsWith(".map") && name !== NOVNC.file)
  .map((name) => gzipSync(readFileSync(join(target, name))).length)
  .reduce((sum, length) => sum + length, 0);
if (bytes > GZIP_LIMIT_BYTES) {
  process.stderr.write(`the console is ${bytes} bytes, compressed; it may have ${GZIP_LIMIT_BYTES}\n`);
  process.exit(1);
}
