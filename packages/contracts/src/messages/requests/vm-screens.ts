/**
 * The requests with which a console reaches the VNC server of a VM on any host (ADR 78). A console has one read and one
 * write in flight at most, and gives the screen up if either fails. So bytes are never reordered, repeated or skipped.
 */
import { z } from "zod";
import { VmIdSchema } from "../../vm/record.ts";
import { answer, verb } from "./verb.ts";

/** The most that one read or write carries. */
export const SCREEN_CHUNK_BYTES = 48 * 1024;
/** How long a read waits for the picture to change. */
export const SCREEN_READ_WAIT_MS = 2000;

const base64Chunk = () => z.string().max((SCREEN_CHUNK_BYTES / 3) * 4);

export const VM_SCREEN_REQUESTS = {
  /** Connects to the VNC server of a VM that runs on this host. Only libvirt says where that is. */
  "screen-open": verb(() => ({
    request: z.object({ vm: VmIdSchema }),
    answer: answer({ id: z.string() }),
  })),
  /** `data` is empty if nothing came in time, and null once the connection has ended. */
  "screen-read": verb(() => ({
    request: z.object({ id: z.string() }),
    answer: answer({ data: base64Chunk().nullable() }),
  })),
  /** Answers once the kernel has taken the data, or the connection has ended. */
  "screen-write": verb(() => ({
    request: z.object({ id: z.string(), data: base64Chunk() }),
    answer: answer({}),
  })),
  "screen-close": verb(() => ({
    request: z.object({ id: z.string() }),
    answer: answer({}),
  })),
} as const;
