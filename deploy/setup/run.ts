// The entry point of `npm start`, `npm test` and `npm run bench:…`. It runs the set-up, then the command with the
// remaining arguments. Only the command writes to stdout, so its last line is the last line of the output.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { root, setup, setupTools } from "./setup.ts";
import { explainStop, SetupStop } from "./steps/report.ts";
import { runToEnd } from "./steps/run-to-end.ts";
import { toolchainEnvironment } from "./steps/toolchain.ts";

interface Command {
  readonly file: string;
  readonly needsRoot: boolean;
  /** The command needs the VM prerequisites even without --vms. */
  readonly vms?: boolean;
  /** The command needs only the packaging tools. */
  readonly packaging?: boolean;
}

const commands: Readonly<Record<string, Command>> = {
  lab: { file: "packages/lab/src/start.ts", needsRoot: true },
  package: { file: "deploy/package/main.ts", needsRoot: false, packaging: true },
  test: { file: "deploy/checks/main.ts", needsRoot: false },
  chaos: { file: "packages/lab/src/chaos.ts", needsRoot: true },
  soak: { file: "packages/lab/src/soak.ts", needsRoot: true, vms: true },
  "sim:scenarios": { file: "packages/sim/src/scenario/main.ts", needsRoot: false },
  "bench:failover": { file: "packages/lab/src/bench-failover.ts", needsRoot: true },
  "bench:console": { file: "packages/console/bench/main.ts", needsRoot: true },
  "bench:vms": { file: "packages/lab/src/bench-vms.ts", needsRoot: true, vms: true },
  "bench:migration": { file: "services/failover-actuator/bench/migration.ts", needsRoot: false, vms: true },
  "bench:scale": { file: "deploy/bench-scale/main.ts", needsRoot: true, vms: true },
};

async function main(): Promise<number> {
  const [name = "", ...args] = process.argv.slice(2);
  const command = commands[name];
  if (command === undefined) {
    const names = Object.keys(commands).join(" | ");
    throw new SetupStop(
      `"${name}" is no command of this script.`,
      `usage: node deploy/setup/run.ts <${names}> [args]`,
      64,
    );
  }
  if (!existsSync(join(root, command.file))) {
    throw new SetupStop(
      `${command.file} is not in this checkout.`,
      "Is the checkout complete? `git status` tells.",
    );
  }
  if (name === "test") {
    // The test runner sets up the rest, because it knows which checks will run.
    await setupTools();
  } else {
    // The guests are built for x64. On other architectures the commands run without them.
    const vms = command.vms === true && process.arch === "x64";
    const emulated = args.some((arg) => /^--storage(=|$)/.test(arg));
    const twins = args.includes("--twins");
    const peers = args.includes("--peers");
    await setup({
      hosts: emulated || twins || peers,
      variants: peers,
      trixie: twins && name === "soak",
      database: twins && name === "bench:vms",
      emulated,
      vms: vms || emulated || args.some((arg) => /^--vms(=|$)/.test(arg)),
      browser: name === "bench:console",
      packaging: command.packaging === true,
      onlyBuild: command.packaging === true,
    });
  }
  if (command.needsRoot && process.getuid?.() !== 0) {
    throw new SetupStop(
      "this makes network namespaces, which only root may.",
      "Run the same command as root.",
    );
  }
  const nodeArgs = ["--disable-warning=ExperimentalWarning", join(root, command.file), ...args];
  return await runToEnd(process.execPath, nodeArgs, toolchainEnvironment(root));
}

try {
  process.exitCode = await main();
} catch (error) {
  process.exitCode = explainStop(error);
  if (process.argv[2] === "test") {
    // CI reads the final count, so a failed set-up is reported as one failed check.
    process.stdout.write("0 passed, 1 failed\n");
  }
}
