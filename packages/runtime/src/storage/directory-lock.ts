import { statSync } from "node:fs";
import { createServer } from "node:net";
import { QuorateError } from "@quorate/contracts";

/**
 * Locks a directory for this process, because two evaluators on one state directory would vote twice as one node. The
 * lock is an abstract socket named after the directory's inode, so the kernel releases it however the process ends. It
 * does not work across network namespaces, or between hosts that share a disk. Throws QuorateError ALREADY_RUNNING.
 */
export async function lockDirectory(path: string): Promise<{ release(): void }> {
  const { dev, ino } = statSync(path);
  // Any user can connect, and must not use up this process's file descriptors.
  const server = createServer((socket) => socket.destroy());
  await new Promise<void>((resolve, reject) => {
    server.once("error", (error: NodeJS.ErrnoException) => {
      if (error.code !== "EADDRINUSE") {
        reject(error);
        return;
      }
      reject(
        new QuorateError(
          "ALREADY_RUNNING",
          `Another process uses ${path}.`,
          "Find it with `ps -ef | grep quorate` and end it, or use another directory.",
          { cause: error },
        ),
      );
    });
    server.listen(`\0quorate-folder-${dev}-${ino}`, resolve);
  });
  server.unref();
  return { release: () => void server.close() };
}
