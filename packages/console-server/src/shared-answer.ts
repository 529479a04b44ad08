/** Lets all callers share one run of a costly query, and its result or failure for `keepMs` after its end. */
export function sharedAnswer<Answer>(ask: () => Promise<Answer>, keepMs: number): () => Promise<Answer> {
  let answer: Promise<Answer> | null = null;
  const forget = () => {
    answer = null;
  };
  return () => (answer ??= ask().finally(() => void setTimeout(forget, keepMs).unref()));
}
