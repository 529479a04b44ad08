/** The page's navigation state lives in the URL fragment, so that links can be shared and the back button works. */
import { signal } from "@preact/signals";

export type Key =
  | "page"
  | "vm"
  | "why"
  | "row"
  | "host"
  | "show"
  | "search"
  | "routine"
  | "sort"
  | "from"
  | "version"
  | "do"
  | "choice"
  | "login";

const parameters = signal(read());

function read(): URLSearchParams {
  return new URLSearchParams(location.hash.slice(1));
}

addEventListener("hashchange", () => {
  parameters.value = read();
});

export function at(key: Key): string {
  return parameters.value.get(key) ?? "";
}

/** Returns the current URL fragment with these parameters changed. Empty ones are removed. */
export function linkTo(changes: Partial<Record<Key, string>>): string {
  const next = new URLSearchParams(parameters.value);
  for (const [key, value] of Object.entries(changes)) {
    if (value === "") next.delete(key);
    else next.set(key, value);
  }
  return `#${next.toString()}`;
}

/** Navigates. Use `replace` for changes that should not get a history entry, such as a typed letter. */
export function go(changes: Partial<Record<Key, string>>, how: "push" | "replace" = "push"): void {
  const link = linkTo(changes);
  if (how === "push") location.hash = link;
  else {
    history.replaceState(null, "", link);
    parameters.value = read();
  }
}

/** Links to another page, without this one's filters. */
export function pageLink(page: string, filters: Partial<Record<Key, string>> = {}): string {
  return `#${new URLSearchParams({ ...(page === "" ? {} : { page }), ...filters }).toString()}`;
}

export function vmLink(vm: string): string {
  return pageLink("vm", { vm });
}
