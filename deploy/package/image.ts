// `node image.ts DIRECTORY [--node DIRECTORY] [--nats-server DIRECTORY]` lays out what the container image adds to Debian.
import { join } from "node:path";
import { parseArgs } from "node:util";
import { layOutContents, summary } from "./contents.ts";
import { OWN_ARCHITECTURE as architecture } from "./elf.ts";
import { NEWEST } from "./nats-server.ts";
import { nodeDirectory } from "./node-release.ts";
import { describeRelease } from "./release.ts";

const root = join(import.meta.dirname, "../..");
try {
  const { values, positionals } = parseArgs({
    options: { node: { type: "string" }, "nats-server": { type: "string", default: NEWEST } },
    allowPositionals: true,
  });
  const [tree] = positionals;
  if (tree === undefined) throw new Error("name the directory to create.");
  const node = values.node ?? nodeDirectory(root, architecture);
  const programs = layOutContents(
    { root, architecture, release: describeRelease(root), node, natsServer: values["nats-server"] },
    { programs: join(tree, "programs"), documents: join(tree, "documents"), strip: true },
  );
  process.stdout.write(`The image has ${summary(programs)}.\n`);
} catch (error) {
  process.exitCode = 1;
  process.stderr.write(`The image was not made: ${(error as Error).message}\n`);
}
