/** Reads facts about the host's system. Each comes from a child process, so that a hung mount cannot block this one. */
import { setTimeout as delay } from "node:timers/promises";
import { KERNEL_FACTS_SCRIPT } from "../scripts.embedded.ts";
import type { HostContext } from "../tools/host-context.ts";
import { runTool, runToolOrThrow } from "../tools/run-tool.ts";
import type { KernelFacts, LinkFacts } from "./verdicts.ts";

/** A host with a thousand taps prints 2 MiB. */
const LINKS_LIMIT_BYTES = 16_777_216;
const FILES_LIMIT_MS = 2000;

/** Prints y, n or ? for each path. Only ENOENT and ENOTDIR mean that it is missing: NFS may refuse root. */
const FILES_SCRIPT = String.raw`$/ = "\0"; while (<STDIN>) { chomp; print -e $_ ? "y" : $! == 2 || $! == 20 ? "n" : "?" }`;

interface Link {
  readonly ifname: string;
  readonly altnames?: readonly string[];
  readonly linkinfo?: { readonly info_kind?: string };
  readonly addr_info?: readonly { readonly local?: string }[];
}

export async function readLinkFacts(context: HostContext): Promise<LinkFacts> {
  const text = await runToolOrThrow(context, ["ip", "-j", "-d", "addr", "show"], {
    outputLimitBytes: LINKS_LIMIT_BYTES,
  });
  const links = JSON.parse(text) as Link[];
  return {
    kinds: new Map(
      links.flatMap(({ ifname, altnames = [], linkinfo }) =>
        [ifname, ...altnames].map((name) => [name, linkinfo?.info_kind ?? ""]),
      ),
    ),
    addresses: links.flatMap(({ addr_info = [] }) => addr_info.flatMap(({ local }) => local ?? [])),
  };
}

export async function readKernelFacts(context: HostContext): Promise<KernelFacts | null> {
  const text = await runToolOrThrow(context, ["sh", "-c", KERNEL_FACTS_SCRIPT]);
  const all = (pattern: RegExp) =>
    [...text.matchAll(pattern)].map(([, first = "", second = ""]) => [first, second] as const);
  const [onlineCpus, possibleCpus] = ["online", "possible"].map(
    (name) => new RegExp(`/cpu/${name}:(.+)`).exec(text)?.[1],
  );
  if (onlineCpus === undefined || possibleCpus === undefined) return null;
  const secretFiles = all(/^\/etc\/libvirt\/secrets\/([\da-f-]{36})\.(.+)$/gm);
  const withValue = new Set(secretFiles.flatMap(([uuid, ending]) => (ending === "xml" ? [] : uuid)));
  return {
    freeHugepages: new Map(
      all(/mm\/hugepages\/hugepages-(\d+)kB\/free_hugepages:(\d+)/g).map(([size, free]) => [
        Number(size),
        Number(free),
      ]),
    ),
    defaultHugepageKib: Number(/^Hugepagesize:\s*(\d+)/m.exec(text)?.[1] ?? 2048),
    freeHugepagesOfNodes: [
      ...text.matchAll(/node(\d+)\/hugepages\/hugepages-(\d+)kB\/free_hugepages:(\d+)/g),
    ].map(([, node, size, free]) => ({ node: Number(node), sizeKib: Number(size), free: Number(free) })),
    mountedHugepageKib: all(/ hugetlbfs \S*pagesize=(\d+)([KM])/g).map(
      ([size, unit]) => Number(size) * (unit === "M" ? 1024 : 1),
    ),
    numaNodes: /\/node\/online:(.+)/.exec(text)?.[1] ?? null,
    onlineCpus,
    possibleCpus,
    nonlocalBind: all(/ipv(\d)\/ip_nonlocal_bind:1/g).map(([family]) => Number(family)),
    // grep exits with 2 where it cannot read the file, as in a container.
    lacksTpmGroup: /^swtpm_group:1$/m.test(text),
    emptySecrets: new Set(secretFiles.map(([uuid]) => uuid)).difference(withValue),
  };
}

/** Finds out which paths exist. A hung mount ties up one process, and leaves only the paths near it unknown. */
export class FileProbe {
  readonly #context: HostContext;
  /** The directories whose probe process has not exited yet. */
  readonly #busy = new Set<string>();

  constructor(context: HostContext) {
    this.#context = context;
  }

  async check(paths: readonly string[]): Promise<Map<string, boolean>> {
    const groups = Map.groupBy(new Set(paths), (path) => path.split("/").slice(0, -1).slice(0, 3).join("/"));
    const found = new Map<string, boolean>();
    for (const [directory, group] of groups) {
      const answers = await this.#probe(directory, group);
      for (const [index, path] of group.entries())
        if (answers[index] === "y" || answers[index] === "n") found.set(path, answers[index] === "y");
    }
    return found;
  }

  async #probe(directory: string, paths: readonly string[]): Promise<string> {
    if (this.#busy.has(directory)) return "";
    this.#busy.add(directory);
    const options = { input: paths.map((path) => `${path}\0`).join(""), timeoutMs: FILES_LIMIT_MS };
    const asked = runTool(this.#context, ["perl", "-e", FILES_SCRIPT], options)
      .then(
        ({ output }) => output,
        () => "",
      )
      .finally(() => this.#busy.delete(directory));
    // A process that waits for a dead device does not end when it is killed.
    return await Promise.race([asked, delay(FILES_LIMIT_MS, "", { ref: false })]);
  }
}
