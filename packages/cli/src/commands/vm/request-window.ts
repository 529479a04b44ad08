/** A node commits the definitions that wait together, so more requests at a time make it faster. */
const MOST_AT_ONCE = 64;
/** The node's speed is not known at first, and on a slow one a longer queue could time out. */
const FIRST_AT_ONCE = 16;
/** The window at most doubles before a slow answer is seen, and twice this is still within a request's limit. */
const SLOW_MS = 5000;

/**
 * Calls `send` for each item, several at a time: more while the answers are quick, and fewer while they are slow. No
 * further item is sent once it has returned "stop".
 */
export async function sendInWindow<Item>(
  items: Iterable<Item>,
  send: (item: Item) => Promise<"answered" | "repeated" | "stop">,
  nowMs = () => performance.now(),
): Promise<void> {
  const open = new Set<Promise<unknown>>();
  let size = FIRST_AT_ONCE;
  let isStopped = false;
  const sendAndResize = async (item: Item) => {
    const sentAtMs = nowMs();
    // A quick answer to a request that had few before it says nothing about a longer queue.
    const fillsWindow = open.size + 1 === size;
    const outcome = await send(item);
    isStopped ||= outcome === "stop";
    if (outcome === "repeated" || nowMs() - sentAtMs > SLOW_MS) size = Math.max(size - 1, 1);
    else if (fillsWindow) size = Math.min(size + 1, MOST_AT_ONCE);
  };
  for (const item of items) {
    while (open.size >= size) await Promise.race(open);
    if (isStopped) break;
    const sending: Promise<unknown> = sendAndResize(item).then(() => open.delete(sending));
    open.add(sending);
  }
  await Promise.all(open);
}
