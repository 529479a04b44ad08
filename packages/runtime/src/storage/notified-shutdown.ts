/** `<run-dir>/notified-shutdown.json` names the shutdown whose notification has been delivered. The host waits for that. */
import { z } from "zod";
import { optionalRunFile } from "./optional-run-file.ts";

export const { read: readNotifiedShutdown, store: storeNotifiedShutdown } = optionalRunFile(
  "notified-shutdown.json",
  z.object({ id: z.string() }),
  0o644,
);
