import type { Json } from "@quorate/contracts";
import { commandsIn } from "../src/help.ts";

/** These are no longer listed. The help of each is still compared. */
const HIDDEN = ["sim", "load-gates", "prepare-removal"];

/** Reduces the text of `--help` to what scripts rely on: the number of arguments, the options, and their values. */
export function helpAsData(text: string): Json {
  const usage = /^Usage: quorate (.*(?:\n {2,}.*)*)/.exec(text)?.[1] ?? "";
  const placeholders = usage.match(/<[^>]+>|\[(?!options|command)[^\]]+\]/g) ?? [];
  const least = placeholders.filter((placeholder) => placeholder.startsWith("<")).length;
  const most =
    placeholders.length + (placeholders.some((placeholder) => placeholder.includes("...")) ? 1 : 0);
  const options: Record<string, Json> = {};
  const section = text.split("\n\n").find((part) => part.startsWith("Options:\n")) ?? "";
  for (const entry of section
    .trimEnd()
    .split(/\n(?= {2}\S)/)
    .slice(1)) {
    const [, names = "", description = ""] = /^ {2}(\S.*?)(?: {2,}([^]*))?$/.exec(entry) ?? [];
    options[/--[\w-]+/.exec(names)?.[0] ?? names] = optionOf(names, description);
  }
  const counts = Array.from({ length: most - least + 1 }, (_, index) => least + index);
  return { takes: counts, options, commands: commandsIn(text).filter((name) => !HIDDEN.includes(name)) };
}

function optionOf(names: string, description: string): Json {
  const text = description.replaceAll(/\s+/g, " ");
  const choices = /\(choices: ((?:"[^"]*"(?:, )?)+)/.exec(text)?.[1]?.match(/"[^"]*"/g) ?? [];
  return {
    short: /^-\w(?=,)/.exec(names)?.[0] ?? "",
    value: /[<[]/.exec(names)?.[0] ?? "",
    isList: names.includes("..."),
    choices: [...choices],
    default: /default: (\d+|"[^"]*")\)/.exec(text)?.[1] ?? "",
  };
}
