import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** virsh opens its input by path and cannot open our pipe, so the text goes through a temporary file. */
export async function withFile<Result>(
  text: string,
  act: (path: string) => Promise<Result>,
): Promise<Result> {
  await using directory = await mkdtempDisposable(join(tmpdir(), "quorate-machine-"));
  const path = join(directory.path, "definition.xml");
  await writeFile(path, text, { mode: 0o600 });
  return await act(path);
}
