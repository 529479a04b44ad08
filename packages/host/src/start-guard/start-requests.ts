/** The socket on which check.pl asks whether another tool may start a managed VM (ADR 77). */
import { once } from "node:events";
import { chmod, mkdir, rm } from "node:fs/promises";
import { createServer } from "node:net";
import { dirname } from "node:path";
import { DEFINITION_LIMIT_BYTES } from "@quorate/contracts";

export interface StartRequest {
  readonly vm: string;
  /** What libvirt is about to start. */
  readonly xml: string;
  allow(): void;
  /** Without a text, the hook decides by its list. */
  refuse(text?: string): void;
}

/**
 * A request is the domain's name, a newline, its XML and a zero byte. The answer is `start`, or else the text of the
 * refusal. Returns a function that stops listening.
 */
export async function serveStartRequests(
  path: string,
  handle: (request: StartRequest) => void,
): Promise<() => void> {
  await mkdir(dirname(path), { recursive: true });
  await chmod(dirname(path), 0o700);
  await rm(path, { force: true });
  const server = createServer((socket) => {
    let text = "";
    const answer = (line = "") => void socket.end(line);
    // The hook refuses the start if its connection breaks.
    socket.on("error", () => socket.destroy());
    socket.setEncoding("utf8").on("data", (chunk: string) => {
      text += chunk;
      if (text.length > 2 * DEFINITION_LIMIT_BYTES) return void socket.destroy();
      if (!chunk.endsWith("\0")) return;
      const at = text.indexOf("\n");
      handle({
        vm: text.slice(0, at),
        xml: text.slice(at + 1, -1),
        allow: () => answer("start"),
        refuse: answer,
      });
    });
  });
  await once(server.listen(path), "listening");
  return () => void server.close();
}
