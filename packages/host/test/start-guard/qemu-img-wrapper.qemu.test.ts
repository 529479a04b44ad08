import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { type ImageRequest, QemuImgWrapper } from "../../src/resources.ts";
import { runTool } from "../../src/tools/run-tool.ts";
import { ALLOWED } from "./testers.ts";

const CONTEXT = { nowUs: () => 0 };
const NAME = "-it's\n$odd é";

async function installed() {
  const root = mkdtempSync(join(tmpdir(), "wrapper's "));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const wrapper = new QemuImgWrapper(CONTEXT, { runDir: "/run", root });
  await wrapper.install(ALLOWED);
  const image = join(root, "a.qcow2");
  const run = (...words: string[]) =>
    runTool(CONTEXT, [join(root, "etc/libvirt/hooks/quorate-bin/qemu-img"), ...words]);
  await run("create", "-f", "qcow2", image, "1M");
  const snapshot = async () => ({
    ...(await run("snapshot", "-c", NAME, image)),
    made: (await run("snapshot", "-l", image)).output.split(NAME).length - 1,
  });
  return { wrapper, snapshot };
}

it("is qemu-img while no node listens", async () => {
  expect(await (await installed()).snapshot()).toMatchObject({ exitCode: 0, made: 1 });
});

it.each<[string, (request: ImageRequest) => void, object]>([
  ["passes", ({ finish }) => finish("pass"), { exitCode: 0, made: 1 }],
  [
    "runs the command",
    ({ run, finish }) => void run([]).then(() => finish("done")),
    { exitCode: 0, made: 1 },
  ],
  ["refuses", ({ refuse }) => refuse("No."), { exitCode: 1, made: 0, errorOutput: "Quorate: No.\n" }],
  ["ends without an answer", ({ refuse }) => refuse(""), { exitCode: 1, made: 0 }],
])("tells libvirt the outcome if the node %s", async (_, handle, outcome) => {
  const { wrapper, snapshot } = await installed();
  onTestFinished(await wrapper.serve(handle));
  expect(await snapshot()).toMatchObject(outcome);
});
