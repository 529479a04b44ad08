/** The protocol of an invitation: one JSON object per line. */
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { ConfigRefSchema } from "@quorate/contracts";
import { z } from "zod";

/** What a joining witness sends: its public key, and where it will listen. */
const WitnessDetailsSchema = z.object({
  key: z.string().regex(/^A[\w-]{43}$/),
  port: z.int().min(1).max(65_535),
  address: z.union([z.ipv4(), z.ipv6()]).nullable(),
});
export type WitnessDetails = z.infer<typeof WitnessDetailsSchema>;

/** What a witness stores about the cluster. */
const WitnessStateSchema = z.object({ node: z.int(), ref: ConfigRefSchema, text: z.string() });
export type WitnessState = z.infer<typeof WitnessStateSchema>;

/** A message from the invitee. The first has the secret, and each later one is the result of a script. */
export const InviteeMessageSchema = z.union([
  z.object({ secret: z.string(), witness: WitnessDetailsSchema.optional() }),
  z.object({ code: z.int(), stdout: z.string(), stderr: z.string() }),
]);
export type InviteeMessage = z.infer<typeof InviteeMessageSchema>;

/** A message to the invitee: a script to run as root, a witness's configuration, text to print, or the final result. */
export const InviterMessageSchema = z.union([
  z.object({ script: z.string() }),
  z.object({ note: WitnessStateSchema }),
  z.object({ say: z.string() }),
  z.object({ end: z.string(), isWell: z.boolean() }),
]);
export type InviterMessage = z.infer<typeof InviterMessageSchema>;

/** This is far more than the output of any host inspection. */
const LINE_BYTES_MAX = 16 * 1024 * 1024;

/** Keep-alives are needed as with ssh: a host that loses power sends nothing, and TCP would wait for hours. */
const ALIVE_EVERY_MS = 5000;
const ALIVE_MISSED_MAX = 3;

/** Sends an empty line at intervals, and destroys the connection when the peer has stopped sending. */
export function keepAlive(socket: Socket, everyMs = ALIVE_EVERY_MS): void {
  let heard = socket.bytesRead;
  let missed = 0;
  const timer = setInterval(() => {
    missed = socket.bytesRead === heard ? missed + 1 : 0;
    heard = socket.bytesRead;
    if (missed === ALIVE_MISSED_MAX) socket.destroy();
    else if (socket.writable) socket.write("\n");
  }, everyMs);
  socket.once("close", () => clearInterval(timer));
}

export function send(stream: Duplex, line: InviteeMessage | InviterMessage): void {
  stream.write(`${JSON.stringify(line)}\n`);
}

/**
 * Yields the parsed messages. It ends when the connection closes or breaks, at the first invalid line, or if more than
 * `firstBytesMax` have arrived without a first message.
 */
export async function* readMessages<Schema extends z.ZodType>(
  stream: Duplex,
  schema: Schema,
  firstBytesMax = Infinity,
): AsyncGenerator<z.infer<Schema>, void> {
  let rest = "";
  let bytesLeft = firstBytesMax;
  for await (const chunk of untilBroken(stream.setEncoding("utf8"))) {
    const lines = (rest + chunk).split("\n");
    rest = lines.pop() ?? "";
    if (rest.length > LINE_BYTES_MAX) return;
    for (const line of lines.filter((each) => each !== "")) {
      const read = readLine(schema, line);
      if (read === null) return;
      bytesLeft = Infinity;
      yield read;
    }
    bytesLeft -= Buffer.byteLength(chunk);
    if (bytesLeft < 0) return;
  }
}

async function* untilBroken(stream: AsyncIterable<string>): AsyncGenerator<string, void> {
  try {
    yield* stream;
  } catch {
    // Callers treat a broken connection like a closed one.
  }
}

function readLine<Schema extends z.ZodType>(schema: Schema, line: string): z.infer<Schema> | null {
  try {
    return schema.safeParse(JSON.parse(line)).data ?? null;
  } catch {
    return null;
  }
}
