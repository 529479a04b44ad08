import { HostNames } from "@quorate/contracts";
import { type NodeDirs, readHostNames } from "@quorate/queries";
import type { Output } from "./output.ts";

/**
 * An output that calls hosts by their names, in results, progress lines and errors alike. Until `readNames` is called
 * it changes nothing, which is right for JSON, XML and configuration files.
 */
export class NamingOutput implements Output {
  readonly #output: Output;
  #hosts = new HostNames([]);

  constructor(output: Output) {
    this.#output = output;
  }

  get isTerminal(): boolean {
    return this.#output.isTerminal;
  }

  /** A command needs these for table cells, which it has to fill before it pads them. */
  get hosts(): HostNames {
    return this.#hosts;
  }

  /** `typed` are the command's arguments. They are the user's own text, so they are printed as they are. */
  async readNames(paths: NodeDirs, typed: readonly string[]): Promise<void> {
    this.#hosts = (await readHostNames(paths)).keeping(typed);
  }

  /** For a command that reaches its cluster over ssh, where this computer may belong to another cluster or to none. */
  useNames(hosts: HostNames): void {
    this.#hosts = hosts;
  }

  /** Protects more of the user's texts, such as the names of VMs that Quorate does not manage yet. */
  keep(userTexts: readonly string[]): void {
    this.#hosts = this.#hosts.keeping(userTexts);
  }

  write(text: string): void {
    this.#output.write(this.#hosts.inText(text));
  }

  writeError(text: string): void {
    this.#output.writeError(this.#hosts.inText(text));
  }
}
