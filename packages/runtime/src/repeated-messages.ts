/** The last member of a message that counts its repetitions, and the message's end. */
const SEQUENCE = /,"sequence":(0|[1-9]\d{0,14})\}$/;
const SEQUENCE_BYTES = 32;

interface Known<Message> {
  /** Without a `sequence` at its end. */
  readonly bytes: Buffer;
  readonly isCounted: boolean;
  readonly message: Message;
}

/**
 * For statements that are said again and again: one that says what the last on its subject said, but for a `sequence` at its
 * end, is not read and checked again. Nobody may change a message.
 */
export class RepeatedMessages<Message extends object> {
  readonly #last = new Map<string, Known<Message>>();

  /** `read` is asked for what is new; undefined: it has not the form. */
  take(subject: string, data: Uint8Array, read: () => Message | undefined): Message | undefined {
    const whole = Buffer.from(data.buffer, data.byteOffset, data.length);
    const [end = "", sequence] =
      SEQUENCE.exec(whole.toString("latin1", Math.max(0, whole.length - SEQUENCE_BYTES))) ?? [];
    const bytes = whole.subarray(0, whole.length - end.length);
    const isCounted = sequence !== undefined;
    const known = this.#last.get(subject);
    if (known?.isCounted === isCounted && known.bytes.equals(bytes))
      return isCounted ? { ...known.message, sequence: Number(sequence) } : known.message;
    const message = read();
    // A copy: what was read points into the memory of many messages.
    if (message !== undefined) this.#last.set(subject, { bytes: Buffer.from(bytes), isCounted, message });
    return message;
  }
}
