/** The data of this host's copies, below DRBD. */
import type { Span } from "@quorate/contracts";
import type { HostContext } from "../../tools/host-context.ts";
import { runTool, toolFailed } from "../../tools/run-tool.ts";
import { COPY_DATA_SCRIPT } from "./copy-data.embedded.ts";
import { RUN_DIRECTORY } from "./drbd-host.ts";
import { WRITE_TIMEOUT_MAXIMUM_SECONDS } from "./resource-file.ts";

const TIMEOUT_MS = 60_000;
const OUTPUT_LIMIT_BYTES = 2 * 1024 ** 2;

export interface Overwrite extends Span {
  readonly data: Buffer;
  /** The file that takes the present content. */
  readonly name: string;
}

export class CopyData {
  readonly #host: HostContext;

  constructor(host: HostContext) {
    this.#host = host;
  }

  /** The whole of each volume, in their order. */
  async volumes(id: string): Promise<Span[]> {
    const spans = (await this.#step("sizes", id, [])).map((line) => {
      const [volume = 0, kib = 0] = line.split(" ").map(Number);
      return { volume, offset: 0, bytes: kib * 1024 };
    });
    return spans.sort((a, b) => a.volume - b.volume);
  }

  async checksums(id: string, spans: readonly Span[]): Promise<string[]> {
    return (await this.#step("checksums", id, valuesOf(spans))).map((line) => line.replace(/ .*/, ""));
  }

  /** The spans may have 1 MiB together. */
  async read(id: string, spans: readonly Span[]): Promise<Buffer[]> {
    const data = (await this.#step("read", id, valuesOf(spans))).map((line) => Buffer.from(line, "base64"));
    if (spans.every(({ bytes }, index) => data[index]?.length === bytes)) return data;
    throw toolFailed("reading the copy", "it is shorter than expected");
  }

  /** Resolves when the writes that this host's guest has begun have reached both copies. */
  async settle(id: string): Promise<void> {
    await this.#step("settle", id, [WRITE_TIMEOUT_MAXIMUM_SECONDS]);
  }

  /** Names the process that manages this host's resources. */
  async owner(id: string): Promise<string> {
    return (await this.#step("owner", id, [])).join("");
  }

  /** Saves and then overwrites each span, durably. It fails unless the copy is a secondary that does not try to connect. */
  async overwrite(id: string, owner: string, directory: string, spans: readonly Overwrite[]): Promise<void> {
    const input = spans.map(
      ({ volume, offset, bytes, name, data }) =>
        `${volume} ${offset} ${bytes} ${name}\n${data.toString("base64")}`,
    );
    await this.#step("overwrite", id, [owner, directory], input.join(""));
  }

  async #step(step: string, id: string, values: readonly (string | number)[], input = ""): Promise<string[]> {
    const command = [
      "sh",
      "-euc",
      COPY_DATA_SCRIPT,
      "copy-data",
      RUN_DIRECTORY,
      step,
      id,
      ...values.map(String),
    ];
    const { exitCode, output, errorOutput } = await runTool(this.#host, command, {
      ...{ input, timeoutMs: TIMEOUT_MS, outputLimitBytes: OUTPUT_LIMIT_BYTES },
      ...{ ownGroup: true, isLowPriority: true },
    });
    if (exitCode !== 0 || errorOutput !== "") throw toolFailed(`the step "${step}" on a copy`, errorOutput);
    return output.split("\n").filter((line) => line !== "");
  }
}

function valuesOf(spans: readonly Span[]): number[] {
  return spans.flatMap(({ volume, offset, bytes }) => [volume, offset, bytes]);
}
