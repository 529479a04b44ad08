/** `quorate-lab`: the lab's command line. */
import { once } from "node:events";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { EXIT_CODES, QuorateError } from "@quorate/contracts";
import { Command, CommanderError, Option } from "commander";
import { DEFAULT_TOPOLOGY } from "./configuration.ts";
import { startSingleHost } from "./emulated/single-host.ts";
import { reportFailure } from "./failure.ts";
import { onInterruption } from "./interruption.ts";
import { Lab } from "./lab.ts";
import { labText, observationText } from "./status-text.ts";
import { ROOT } from "./paths.ts";
import { Observer } from "./watch/observer.ts";
import type { TallyReport } from "./watch/tally.ts";
import { addTopologyOptions, hostNumber, type TopologyOptions, topologyOf, wholeNumber } from "./options.ts";
import { quoratePlan } from "./plan.ts";
import { waitUntil } from "./processes.ts";
import { areNodesRunning } from "./status.ts";

const START_LIMIT_MS = 30_000;

const program = new Command("quorate-lab")
  .description("Three hosts on this computer, and everything that can happen to them. Needs root.")
  .option("--lab <name>", "which lab; several run side by side", "main")
  .enablePositionalOptions()
  .exitOverride()
  .configureHelp({ showGlobalOptions: true });

/** Adds a subcommand that accepts --lab before or after its name. */
function command(name: string, description: string): Command {
  return program.command(name).description(description).addOption(new Option("--lab <name>").hideHelp());
}

/** Adds a subcommand whose first argument is a host. */
function hostCommand(name: string, description: string): Command {
  return command(name, description).argument("<host>", "node id", hostNumber);
}

let labName = "";
program.hook("preAction", (_, own) => {
  labName = own.opts<{ lab?: string }>().lab ?? program.opts<{ lab: string }>().lab;
});

const open = () => Lab.open(labName);

addTopologyOptions(command("up", "build the lab and boot its hosts"), DEFAULT_TOPOLOGY)
  .option("--config <file>", "this file instead of the original's")
  .action(async (options: TopologyOptions & { config?: string }) => {
    const topology = topologyOf(options);
    const text = options.config === undefined ? undefined : readConfiguration(options.config);
    const lab = await Lab.up(labName, quoratePlan(ROOT, labName, topology, text));
    // A node that rejects its configuration never runs. After the timeout the table shows what does run.
    await waitUntil(() => areNodesRunning(lab.status().hosts), START_LIMIT_MS, 100);
    print(labText(lab, null));
  });

command("down", "end every process of the lab and remove its directories").action(() => Lab.down(labName));

program
  .command("emulate")
  .description(
    "boot one Debian host with its own kernel, outside any lab, and keep it until this command is ended",
  )
  .argument("<file>", "a new file, which becomes the command that runs its argument on the host")
  .action(async (file: string) => {
    const { host, stop } = await startSingleHost(ROOT);
    try {
      const shell = host.shell().map((word) => `'${word}'`);
      writeFileSync(file, `#!/bin/sh\nexec ${shell.join(" ")} "$@"\n`, { mode: 0o700, flag: "wx" });
      print(
        `The host is up (QEMU has pid ${host.pid}). Try: ${file} uname -r\nTo end it: kill ${process.pid}\n`,
      );
      await Promise.race([once(process, "SIGINT"), once(process, "SIGTERM")]);
      rmSync(file, { force: true });
    } finally {
      await stop();
    }
  });

command("status", "hosts, cables, namespaces and pids")
  .option("--json", "print JSON")
  .action((options: { json?: boolean }) => {
    const lab = open();
    print(options.json === true ? `${JSON.stringify(lab.status(), null, 2)}\n` : labText(lab, null));
  });

command("exec", "run a command in a host, or in the client's network")
  .argument("<host>", "node id, or: client", (text) => (text === "client" ? text : hostNumber(text)))
  .argument("<command...>")
  .passThroughOptions()
  .action(async (host: number | "client", argv: string[]) => {
    const child = open().spawn(host, argv[0] === "--" ? argv.slice(1) : argv, "inherit");
    // Ctrl-C is meant for the child command.
    process.on("SIGINT", () => {});
    process.exitCode = await new Promise<number>((done) => child.once("exit", (code) => done(code ?? 1)));
  });

hostCommand("kill", "power cut; with --process: end one process of the host")
  .option("--process <name>", "supervisor, nats-server or a service")
  .option("--signal <name>", "with --process", "SIGKILL")
  .action(async (host: number, options: { process?: string; signal: NodeJS.Signals }) => {
    if (options.process === undefined) await open().kill(host);
    else await open().signalNamed(host, options.process, options.signal);
  });

hostCommand("start", "switch a host on again").action((host: number) => open().start(host));

hostCommand("freeze", "SIGSTOP to every process of the host, or to one")
  .option("--process <name>", "only this one")
  .action(signalOr("freeze", "SIGSTOP"));

hostCommand("thaw", "SIGCONT")
  .option("--process <name>", "only this one")
  .action(signalOr("thaw", "SIGCONT"));

hostCommand("cut", "link cut: the switch's port goes down, the host has no carrier")
  .option("--ring <n>", "only on this network", wholeNumber)
  .action((host: number, options: { ring?: number }) => open().cut(host, options.ring ?? null));

command("partition", "silent partition: these hosts leave the bridge together, carriers stay")
  .argument("<hosts...>", "node ids")
  .option("--ring <n>", "only on this network", wholeNumber)
  .action((hosts: string[], options: { ring?: number }) =>
    open().partition(hosts.map(hostNumber), options.ring ?? null),
  );

command("oneway", "what FROM sends no longer reaches TO")
  .argument("<from>", "node id", hostNumber)
  .argument("<to>", "node id", hostNumber)
  .action((from: number, to: number) => open().oneway(from, to));

hostCommand("loss", "drop this share of the datagrams to a host, each judged once")
  .argument("<percent>", "0 to 100", wholeNumber)
  .action((host: number, percent: number) => open().loss(host, percent));

command("cut-storage", "the storage host is silent, for one host or for all")
  .argument("[host]", "node id", hostNumber)
  .action((host: number | undefined) => open().cutStorage(host ?? null));

hostCommand("only-storage", "the host's port carries the storage's VLAN and no other").action(
  (host: number) => open().leaveOnlyStorage(host),
);

command("heal", "end every fault of the network").action(() => open().heal());

command("watch", "who answers for the cluster address, second by second")
  .option("--for <seconds>", "end by itself", wholeNumber)
  .option("--json", "a line of JSON a second, the whole at the end")
  .action(watchLab);

function jsonLine({ stalledMs, ...report }: TallyReport): string {
  return `${JSON.stringify({ ...report, stoodStillMs: stalledMs })}\n`;
}

async function watchLab(options: { for?: number; json?: boolean }): Promise<void> {
  const stop = new AbortController();
  onInterruption(() => stop.abort());
  const observer = await Observer.start(open());
  const whole = observer.observe();
  const end = options.for === undefined ? Number.POSITIVE_INFINITY : Date.now() + options.for * 1000;
  while (!stop.signal.aborted && Date.now() < end && observer.failure === null) {
    const second = observer.observe();
    await sleep(1000, undefined, { signal: stop.signal }).catch(() => {});
    if (options.json === true) print(jsonLine(second.report()));
    else print(`${new Date().toISOString()} ${observationText(second)}\n`);
    second.close();
  }
  if (options.json === true) print(jsonLine(whole.report()));
  else print(`whole time                 ${observationText(whole)}\n`);
  await observer.stop();
  if (observer.failure !== null)
    throw new QuorateError("TOOL_FAILED", observer.failure, "Start watching again.");
}

function signalOr(wholeHost: "freeze" | "thaw", signal: NodeJS.Signals) {
  return async (host: number, options: { process?: string }) => {
    if (options.process === undefined) await open()[wholeHost](host);
    else await open().signalNamed(host, options.process, signal);
  };
}

function readConfiguration(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    throw new QuorateError(
      "CONFIG_UNREADABLE",
      `${path} cannot be read: ${String(error)}`,
      "Check the path.",
    );
  }
}

function print(text: string): void {
  process.stdout.write(text);
}

try {
  await program.parseAsync();
} catch (error) {
  if (error instanceof CommanderError) {
    process.exitCode = error.exitCode === 0 ? EXIT_CODES.ok : EXIT_CODES.usage;
  } else {
    process.exitCode = reportFailure(error);
  }
}
