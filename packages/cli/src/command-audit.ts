/** Adds the commands that can change the cluster to the audit trail of the host on which they are typed. */
import { type AuditedCommand, type AuditRecord, commandEnded, safeRecord } from "@quorate/contracts";
import { addToAudit } from "@quorate/queries";
import { commandText, DEFAULT_RUN_DIR, issuer, JournaldCopy } from "@quorate/runtime";
import type { Command } from "commander";
import { commandName } from "./needs-package.ts";

/** Every other command is recorded, so a new one cannot be forgotten. */
const UNRECORDED = new Set([
  ...[
    "status",
    "why",
    "top",
    "plan",
    "check",
    "incident",
    "log",
    "events",
    "links",
    "metrics",
    "nodes",
    "quorum",
  ],
  ...["record", "replay", "sim", "completion", "keys", "group list", "storage list", "token list"],
  ...[
    "vm list",
    "vm show",
    "vm dumpxml",
    "vm discover",
    "vm uri",
    "config check",
    "config show",
    "config log",
  ],
  // The service manager runs these, or they only read.
  ...["node run", "node load-gates", "node lapses", "witness run"],
]);

export class CommandAudit {
  readonly #journald = new JournaldCopy(() => undefined);
  #running: { given: AuditedCommand; runDir: string } | null = null;

  /** The command is recorded before it runs, because it may be killed, or stop this host. */
  async begin(command: Command, args: readonly string[]): Promise<void> {
    const {
      runDir = DEFAULT_RUN_DIR,
      dryRun,
      list,
    } = command.opts<{ runDir?: string; dryRun?: boolean; list?: boolean }>();
    const { user, host, via } = issuer();
    // The console records its own commands, with the client's address.
    if (UNRECORDED.has(commandName(command)) || dryRun === true || list === true || via === "console") return;
    const from = process.env["SSH_CONNECTION"]?.split(" ")[0] ?? host;
    const given = { by: user, from, command: commandText(args) };
    this.#running = { given, runDir };
    const message = `${user} gave a command, from ${from}: ${given.command}`;
    await this.#write(runDir, { code: "COMMAND_GIVEN", message, facts: given });
  }

  async end(exitCode: number, error: string | null): Promise<void> {
    if (this.#running === null) return;
    await this.#write(this.#running.runDir, commandEnded(this.#running.given, exitCode, error));
  }

  /** The journal makes the copy for journald, unless it is down or this user may not reach it. */
  async #write(runDir: string, record: AuditRecord): Promise<void> {
    const safe = safeRecord(record);
    if (await addToAudit(runDir, safe)) return;
    this.#journald.send(safe);
    await this.#journald.drained();
  }
}
