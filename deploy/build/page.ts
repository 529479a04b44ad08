// Builds the console's page: `node page.ts` in packages/console writes static files to dist/. Their size is limited, so
// that the page loads over a slow link to an overloaded host.
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { build } from "rolldown";

const GZIP_LIMIT_BYTES = 60_000;

const directory = process.cwd();
const target = join(directory, "dist");
await build({
  input: join(directory, "src/main.tsx"),
  cwd: directory,
  platform: "browser",
  logLevel: "warn",
  output: {
    file: join(target, "console.js"),
    format: "esm",
    minify: true,
    sourcemap: "hidden",
    codeSplitting: false,
  },
});
cpSync(join(directory, "assets"), target, { recursive: true });
const styles = readdirSync(join(directory, "styles")).sort();
writeFileSync(
  join(target, "console.css"),
  styles.map((name) => readFileSync(join(directory, "styles", name), "utf8")).join(""),
);
const bytes = readdirSync(target)
  .filter((name) => !name.endsWith(".map"))
  .map((name) => gzipSync(readFileSync(join(target, name))).length)
  .reduce((sum, length) => sum + length, 0);
if (bytes > GZIP_LIMIT_BYTES) {
  process.stderr.write(`the console is ${bytes} bytes, compressed; it may have ${GZIP_LIMIT_BYTES}\n`);
  process.exit(1);
}
