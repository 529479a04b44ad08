/** Matches a `sequence` counter that is the last member of a JSON message. */
const SEQUENCE = /,"sequence":(0|[1-9]\d{0,14})\}$/;
const SEQUENCE_BYTES = 32;

interface CachedMessage<Message> {
  /** The message's bytes, without a trailing `sequence`. */
  readonly bytes: Buffer;
  readonly hasSequence: boolean;
  readonly message: Message;
}

/**
 * A parse cache for periodic messages. If a message equals the previous one on its subject, apart from a trailing
 * `sequence`, it is not parsed and validated again. Callers must not modify the returned messages.
 */
export class RepeatedMessages<Message extends object> {
  readonly #last = new Map<string, CachedMessage<Message>>();

  /** `read` is called only for a message that has changed. It returns undefined if the message is invalid. */
  take(subject: string, data: Uint8Array, read: () => Message | undefined): Message | undefined {
    const whole = Buffer.from(data.buffer, data.byteOffset, data.length);
    const [end = "", sequence] =
      SEQUENCE.exec(whole.toString("latin1", Math.max(0, whole.length - SEQUENCE_BYTES))) ?? [];
    const bytes = whole.subarray(0, whole.length - end.length);
    const hasSequence = sequence !== undefined;
    const cached = this.#last.get(subject);
    if (cached?.hasSequence === hasSequence && cached.bytes.equals(bytes))
      return hasSequence ? { ...cached.message, sequence: Number(sequence) } : cached.message;
    const message = read();
    // The bytes are copied, because they point into a buffer that many messages share.
    if (message !== undefined) this.#last.set(subject, { bytes: Buffer.from(bytes), hasSequence, message });
    return message;
  }
}
