/** The fields that filter a list. Their values are in the URL. */
import type { Status } from "@quorate/queries";
import { hostNames } from "./hosts.ts";
import { at, go, type Key } from "./route.ts";

export const SEARCH_ID = "search";

export function Search({ label }: { label: string }) {
  return (
    <input
      type="search"
      placeholder={`${label} ( / )`}
      aria-label={label}
      id={SEARCH_ID}
      value={at("search")}
      onInput={(event) => go({ search: event.currentTarget.value, from: "" }, "replace")}
    />
  );
}

/** `options` are pairs of a value and its text. */
export function Select(props: { name: Key; label: string; options: readonly (readonly [string, string])[] }) {
  const { name, label, options } = props;
  return (
    <select
      aria-label={label}
      value={at(name)}
      onChange={(event) => go({ [name]: event.currentTarget.value, from: "" }, "replace")}
    >
      {options.map(([value, text]) => (
        <option key={value} value={value}>
          {text}
        </option>
      ))}
    </select>
  );
}

export function HostFilter({ status }: { status: Status }) {
  const hosts = status.nodes.map(({ id }) => [String(id), hostNames.value.of(id)] as const);
  return <Select name="host" label="Host" options={[["", "all hosts"], ...hosts]} />;
}
