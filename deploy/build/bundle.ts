// Makes one file of a service or a command line: `node bundle.ts` in its folder turns src/main.ts into dist/main.js, and
// `node bundle.ts ENTRY NAME` another entry into dist/NAME.
// Bundles start faster and need a quarter less memory, and Node refuses to run TypeScript from a real node_modules.
//
// Every process of a node holds its source in memory. Lines and the names of functions stay, for who reads a stack.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "rolldown";
import { leaveOut } from "./left-out.ts";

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
  plugins: [leaveOut],
  output: {
    file,
    format: "esm",
    minify: { compress: true, mangle: { toplevel: false }, codegen: { removeWhitespace: false } },
    comments: false,
    sourcemap: true,
    // A lazy import would make a second file.
    codeSplitting: false,
  },
});

// V8 keeps a text with one character past Latin-1 in twice the memory. Comments are gone: what is left can be written so.
const ascii = readFileSync(file, "utf8").replace(/[\u0080-\uffff]/g, escaped);
writeFileSync(file, ascii.replace(/^import ([\w$]+)?(?:, )?(\{.*\})? from ("node:[\w/]+");$/gm, taken));

/** An import of a module of Node loads all that it would load on demand, Web Crypto and streams among it. */
function taken(_line: string, whole: string | undefined, names: string | undefined, module: string): string {
  const patterns = [whole, names?.replaceAll(" as ", ": ")].filter((pattern) => pattern !== undefined);
  return `const ${patterns.map((pattern) => `${pattern} = globalThis.process.getBuiltinModule(${module})`).join(", ")};`;
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
