/**
 * Builds what the lab's guests boot: Debian's cloud kernel, which the set-up fetched, and an initramfs with busybox,
 * this computer's perl and the server (assets/guest-server.pl). There is no root disk; a guest's only disk holds its
 * counter.
 */
import {
  copyFileSync,
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { command } from "../command.ts";
import { ASSETS } from "../paths.ts";
import { type ArchiveEntry, cpioArchive } from "./cpio.ts";

/** In dependency order. */
const MODULES = [
  ...["failover", "net_failover", "virtio_ring", "virtio"],
  ...["virtio_pci_legacy_dev", "virtio_pci_modern_dev", "virtio_pci", "virtio_net", "virtio_blk"],
  ...["button", "evdev"],
];

/** The programs that a lab with guests needs. */
const GUEST_PROGRAMS = ["libvirtd", "virsh", "qemu-system-x86_64", "qemu-img", "qemu-nbd", "busybox"];

export const KERNEL_FILE = "vmlinuz";
export const INITRD_FILE = "initrd";
/** The wrapper script that replaces the QEMU binary. */
export const EMULATOR_FILE = "guest-emulator.sh";

/** Installs that wrapper, which it reads from its input, on a stock host. */
export const WRAP_QEMU = `
qemu=/var/lib/quorate-guests/qemu; program=/usr/bin/qemu-system-x86_64
mkdir -p $qemu/bin; ln -s /usr/share /usr/lib $qemu; mv $program $qemu/bin
cat > $program; chmod 755 $program`;

/** Throws TOOL_MISSING with everything that this computer lacks to run guests. */
export function requireGuestTools(root: string): void {
  const directories = [...(process.env["PATH"] ?? "").split(":"), "/usr/sbin", "/sbin"];
  const missing: string[] = GUEST_PROGRAMS.filter(
    (program) => !directories.some((directory) => existsSync(join(directory, program))),
  );
  if (!existsSync(join(kernelDirectory(root), "version"))) missing.push("the guests' kernel");
  if (missing.length === 0) return;
  throw new QuorateError(
    "TOOL_MISSING",
    `a lab with virtual machines needs ${missing.join(", ")}`,
    "Run as root: npm run setup -- --vms",
  );
}

/** Writes the kernel and the initramfs into `directory`. */
export async function buildGuestImage(root: string, directory: string): Promise<void> {
  requireGuestTools(root);
  mkdirSync(directory, { recursive: true });
  copyFileSync(join(kernelDirectory(root), KERNEL_FILE), join(directory, KERNEL_FILE));
  const initrd = await buildInitrd(root, {
    init: readFileSync(join(ASSETS, "guest-init.sh")),
    modules: MODULES,
    programs: ["perl"],
    files: [{ path: "server.pl", content: readFileSync(join(ASSETS, "guest-server.pl")) }],
  });
  writeFileSync(join(directory, INITRD_FILE), initrd);
  await putEmulator(directory);
}

/** QEMU finds its firmware and modules relative to the directory of its binary. */
async function putEmulator(directory: string): Promise<void> {
  copyFileSync(join(ASSETS, EMULATOR_FILE), join(directory, EMULATOR_FILE));
  const emulator = join(directory, "qemu");
  // A killed run may have left its links behind.
  rmSync(emulator, { recursive: true, force: true });
  mkdirSync(join(emulator, "bin"), { recursive: true });
  copyFileSync(await whichProgram("qemu-system-x86_64"), join(emulator, "bin/qemu-system-x86_64"));
  for (const name of ["share", "lib"]) symlinkSync(join("/usr", name), join(emulator, name));
}

export interface InitrdParts {
  /** The script that runs as PID 1. `/modules/order` lists the modules that it must load. */
  readonly init: Buffer;
  /** In dependency order. Modules that are built into the kernel are skipped. */
  readonly modules: readonly string[];
  /**
   * Programs of this computer, by name or path. Each is installed as `/bin/NAME` with its libraries, in addition to
   * busybox.
   */
  readonly programs: readonly string[];
  readonly files: readonly { path: string; content: Buffer }[];
}

/** Builds an initramfs for the guests' kernel. */
export async function buildInitrd(root: string, parts: InitrdParts): Promise<Buffer> {
  const modules = moduleFiles(join(kernelDirectory(root), "modules"), parts.modules);
  const programs = await Promise.all(parts.programs.map((program) => withLibraries(program)));
  const files = [
    { path: "init", content: parts.init },
    ...parts.files,
    { path: "modules/order", content: Buffer.from(modules.map(({ name }) => `${name}\n`).join("")) },
    ...modules.map(({ name, content }) => ({ path: `modules/${name}.ko`, content })),
    { path: "bin/busybox", content: readFileSync(await whichProgram("busybox")) },
    // A library that several programs load is included once.
    ...new Map(programs.flat().map((file) => [file.path, file])).values(),
  ];
  return cpioArchive(entriesOf(files));
}

/** Where the set-up has put the guests' kernel. */
export function kernelDirectory(root: string): string {
  return join(root, ".toolchain/guest-kernel");
}

function moduleFiles(tree: string, names: readonly string[]): { name: string; content: Buffer }[] {
  const builtIn = readFileSync(join(tree, "modules.builtin"), "utf8");
  return names
    .filter((name) => !builtIn.includes(`/${name}.ko`))
    .map((name) => {
      const [found] = globSync(`kernel/**/${name}.ko`, { cwd: tree });
      if (found === undefined) {
        throw new QuorateError(
          "TOOL_FAILED",
          `the guests' kernel has no module ${name}.ko`,
          "Remove .toolchain/guest-kernel and run as root: npm run setup -- --vms",
        );
      }
      return { name, content: readFileSync(join(tree, found)) };
    });
}

async function whichProgram(name: string): Promise<string> {
  return (await command(["sh", "-c", `command -v ${name}`])).trim();
}

/** Returns a program of this computer and its shared libraries, at the paths where it expects them. */
async function withLibraries(name: string): Promise<{ path: string; content: Buffer }[]> {
  const program = await whichProgram(name);
  const lines = (await command(["ldd", program])).split("\n");
  // `libc.so.6 => /lib/x86_64-linux-gnu/libc.so.6 (0x…)`, and the loader without an arrow.
  const libraries = lines.flatMap((line) => /(\/\S+) \(0x/.exec(line)?.[1] ?? []);
  return [
    { path: `bin/${basename(program)}`, content: readFileSync(program) },
    ...libraries.map((path) => ({ path: path.slice(1), content: readFileSync(path) })),
  ];
}

function entriesOf(files: readonly { path: string; content: Buffer }[]): ArchiveEntry[] {
  const directories = new Set(["dev", "proc", "sys"]);
  for (const { path } of files) {
    const parents = dirname(path)
      .split("/")
      .filter((part) => part !== ".");
    for (let depth = 1; depth <= parents.length; depth += 1)
      directories.add(parents.slice(0, depth).join("/"));
  }
  return [
    ...[...directories].sort().map((path) => ({ kind: "directory" as const, path })),
    // PID 1 needs a console before anything is mounted.
    { kind: "device", path: "dev/console", major: 5, minor: 1 },
    ...files.map(({ path, content }) => ({ kind: "file" as const, path, content })),
  ];
}
