import type { Command } from "commander";
import { copyNotifyFile, testReceivers } from "../commands/notify/notify.ts";
import type { Output } from "../output.ts";
import { type SetAction, withNodeOptions } from "./registration.ts";

/** Adds `quorate notify`. */
export function addNotify(program: Command, output: Output, setAction: SetAction): void {
  const notify = program.command("notify").description("test and distribute the receivers of notifications");
  const testing = withNodeOptions(notify.command("test"), "act")
    .summary("send a test message")
    .description("check this host's notify.conf, and send a test message to each of its receivers");
  setAction(testing, testReceivers);
  const copying = withNodeOptions(notify.command("copy"), "act")
    .summary("copy notify.conf to all hosts")
    .description("copy this host's notify.conf to all other hosts, over ssh")
    .option("--test", "then send a test message from each host");
  setAction(copying, (options) =>
    copyNotifyFile(options, copying.opts<{ test?: boolean }>().test === true, output),
  );
}
