const ANSWER_LIMIT_MS = 2000;
/** A port that somebody floods closes its oldest connections, whether or not they have been answered. */
const CLOSED_EARLY = new Set(["ECONNRESET", "EPIPE", "UND_ERR_SOCKET"]);

/** Asks a service's health port. Rejects if that refuses the connection, or gives no answer in time. */
export async function askHealthPort(port: number, path: string): Promise<{ ok: boolean; text: string }> {
  const signal = AbortSignal.timeout(ANSWER_LIMIT_MS);
  for (;;) {
    try {
      const response = await fetch(`http://127.0.0.1:${port}${path}`, { signal });
      return { ok: response.ok, text: await response.text() };
    } catch (error) {
      const { cause } = error as { cause?: NodeJS.ErrnoException };
      if (!CLOSED_EARLY.has(cause?.code ?? "")) throw error;
    }
  }
}
