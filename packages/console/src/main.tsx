import { options, render } from "preact";
import { App } from "./app.tsx";
import { follow } from "./feed.ts";
import { begin, renew } from "./session.ts";

/**
 * Renders at most once per frame, even when a delayed stream delivers many events at once. A hidden page gets no
 * frames, so it uses a timer.
 */
options.debounceRendering = (draw) => {
  if (document.hidden) setTimeout(draw);
  else requestAnimationFrame(draw);
};
follow(() => void renew());
void begin();
render(<App />, document.body);
