// Bundles a service or a command-line program into one file. In a package's directory, `node bundle.ts` turns
// src/main.ts into dist/main.js, and `node bundle.ts ENTRY NAME` turns another entry into dist/NAME. Bundles start
// faster and need a quarter less memory, and Node refuses to run TypeScript from a real node_modules.
//
// Bundles are minified because every process holds its source in memory. Line breaks and function names are kept, so
// that stack traces stay readable.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { build } from "rolldown";
import { embed } from "./embed.ts";

const directory = process.cwd();
const [source = "src/main.ts", name = "main.js"] = process.argv.slice(2);
const entry = join(directory, source);
if (!existsSync(entry)) {
  process.stderr.write(`nothing to bundle: ${entry} does not exist\n`);
  process.exit(1);
}
const file = join(directory, "dist", name);
await build({
  input: entry,
  cwd: directory,
  platform: "node",
  logLevel: "warn",
  plugins: [embed],
  output: {
    file,
    format: "esm",
    minify: { compress: true, mangle: { toplevel: false }, codegen: { removeWhitespace: false } },
    // V8 needs twice the memory for a source text with any character beyond Latin-1.
    charset: "ascii",
    comments: false,
    sourcemap: true,
    // Code splitting would put each dynamic import in a second file.
    codeSplitting: false,
  },
});
