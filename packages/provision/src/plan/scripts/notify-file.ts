import { common, saveNotifyFile } from "../../scripts/index.embedded.ts";
import { lockedScript } from "./shell.ts";
import { fileArguments } from "./steps.ts";

export function saveNotifyFileScript(content: Buffer): string {
  return lockedScript(
    [common.saveFiles, saveNotifyFile],
    {},
    fileArguments([{ name: "notify.conf", content, mode: 0o600 }]),
  );
}
