import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** virsh opens its input by path and cannot open our pipe, so the text goes through a temporary file. */
export async function withFile<Result>(
  text: string,
  act: (path: string) => Promise<Result>,
): Promise<Result> {
  const directory = await mkdtemp(join(tmpdir(), "quorate-machine-"));
  try {
    const path = join(directory, "definition.xml");
    await writeFile(path, text, { mode: 0o600 });
    return await act(path);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}
