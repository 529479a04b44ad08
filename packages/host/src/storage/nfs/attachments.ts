/** Records which VMs have NFS clients on this host. The files are on tmpfs, so they last as long as the mounts. */
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";

const AttachmentSchema = z.object({
  /** The client's place in the private network. */
  slot: z.number().int(),
  client: z.enum(["a", "b"]),
  servers: z.array(z.ipv4()),
});
export type Attachment = z.infer<typeof AttachmentSchema>;

/** A record is written before anything is created for the VM, and removed after everything is gone. */
export class Attachments {
  readonly #directory: string;
  readonly #byNumber = new Map<number, Attachment>();
  #isRead = false;

  constructor(directory: string) {
    this.#directory = directory;
  }

  get(number: number): Attachment | undefined {
    return this.#read().get(number);
  }

  all(): Attachment[] {
    return [...this.#read().values()];
  }

  numbers(): number[] {
    return [...this.#read().keys()];
  }

  set(number: number, attachment: Attachment): void {
    const path = this.#pathOf(number);
    mkdirSync(this.#directory, { recursive: true });
    writeFileSync(`${path}.new`, JSON.stringify(attachment));
    renameSync(`${path}.new`, path);
    this.#read().set(number, attachment);
  }

  delete(number: number): void {
    rmSync(this.#pathOf(number), { force: true });
    this.#read().delete(number);
  }

  /** The files are read at the first use, because a standby process is created long before it takes over. */
  #read(): Map<number, Attachment> {
    if (this.#isRead) return this.#byNumber;
    for (const name of this.#fileNames()) {
      const number = Number(/^(\d+)\.json$/.exec(name)?.[1]);
      if (Number.isNaN(number)) continue;
      this.#byNumber.set(
        number,
        AttachmentSchema.parse(JSON.parse(readFileSync(this.#pathOf(number), "utf8"))),
      );
    }
    this.#isRead = true;
    return this.#byNumber;
  }

  #fileNames(): string[] {
    try {
      return readdirSync(this.#directory);
    } catch (error) {
      if (["ENOENT", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? "")) return [];
      throw error;
    }
  }

  #pathOf(number: number): string {
    return join(this.#directory, `${number}.json`);
  }
}
