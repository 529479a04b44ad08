import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/**
 * A fake BMC for each host, made of two files: one exists while the host has power, and the other requests a power cut.
 */
export class Boards {
  readonly directory: string;
  readonly #timer: NodeJS.Timeout;
  readonly cut: number[] = [];

  readonly ids: readonly number[];

  /** The files are in the checkout, which all hosts share. Each host has a private /tmp. */
  constructor(root: string, ids: readonly number[], cutPower: (id: number) => Promise<unknown>) {
    this.ids = ids;
    mkdirSync(join(root, ".lab"), { recursive: true });
    this.directory = mkdtempSync(join(root, ".lab/boards-"));
    for (const id of ids) this.powered(id);
    const agent = `#!/bin/sh
while IFS='=' read -r key value; do
  case "$key" in action) action=$value ;; plug) plug=$value ;; password) password=$value ;; esac
done
echo "$action" >> "$plug.calls"
test "$password" = hunter2 || exit 1
test ! -e "$plug.deaf" || exit 1
case "$action" in
  status) test -e "$plug" && echo "Status: ON" && exit 0; echo "Status: OFF"; exit 2 ;;
  off) touch "$plug.wanted"; exit 0 ;;
esac
exit 1
`;
    writeFileSync(this.agent, agent);
    chmodSync(this.agent, 0o755);
    writeFileSync(this.secrets, "password=hunter2\n", { mode: 0o600 });
    const underWay = new Set<number>();
    const cut = async (id: number) => {
      underWay.add(id);
      await cutPower(id);
      this.cut.push(id);
      rmSync(this.plug(id));
      rmSync(`${this.plug(id)}.wanted`);
      underWay.delete(id);
    };
    this.#timer = setInterval(() => {
      for (const id of ids) if (existsSync(`${this.plug(id)}.wanted`) && !underWay.has(id)) void cut(id);
    }, 50);
  }

  get agent(): string {
    return join(this.directory, "fence_lab");
  }

  get secrets(): string {
    return join(this.directory, "secrets");
  }

  plug(id: number): string {
    return join(this.directory, String(id));
  }

  powered(id: number): void {
    writeFileSync(this.plug(id), "on");
  }

  /** Makes every later call to this host's BMC fail. */
  makeUnresponsive(id: number): void {
    writeFileSync(`${this.plug(id)}.deaf`, "");
  }

  calls(id: number): string[] {
    return readFileSync(`${this.plug(id)}.calls`, "utf8")
      .trim()
      .split("\n");
  }

  section(): string {
    const devices = this.ids.map((id) =>
      ["device {", `node: ${id}`, `agent: ${this.agent}`, "timeout: 10000", `plug: ${this.plug(id)}`]
        .concat(`secrets_file: ${this.secrets}`, "}")
        .join("\n"),
    );
    return `fencing {\n${devices.join("\n")}\n}\n`;
  }

  end(): void {
    clearInterval(this.#timer);
    rmSync(this.directory, { recursive: true, force: true });
  }
}
