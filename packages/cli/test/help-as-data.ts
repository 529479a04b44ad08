import type { Json } from "@quorate/contracts";

/** Reduces the text of `--help` to what scripts rely on: the number of arguments, the options, and their values. */
export function helpAsData(text: string): Json {
  const usage = /^Usage: quorate (.*(?:\n {2,}.*)*)/.exec(text)?.[1] ?? "";
  const placeholders = usage.match(/<[^>]+>|\[(?!options|command)[^\]]+\]/g) ?? [];
  const least = placeholders.filter((placeholder) => placeholder.startsWith("<")).length;
  const most =
    placeholders.length + (placeholders.some((placeholder) => placeholder.includes("...")) ? 1 : 0);
  const options: Record<string, Json> = {};
  const commands: string[] = [];
  for (const [section = "", heading] of sectionsOf(text)) {
    for (const entry of section.split(/\n(?= {2}\S)/)) {
      const [, names = "", description = ""] = /^ {2}(\S.*?)(?: {2,}([^]*))?$/.exec(entry) ?? [];
      if (heading === "Commands") commands.push(names.split(" ")[0] ?? "");
      if (heading === "Options") options[/--[\w-]+/.exec(names)?.[0] ?? names] = optionOf(names, description);
    }
  }
  const counts = Array.from({ length: most - least + 1 }, (_, index) => least + index);
  return { takes: counts, options, commands };
}

function sectionsOf(text: string): [string, string][] {
  return text.split("\n\n").flatMap((part) => {
    const [, heading, section] = /^(Commands|Options):\n([^]*)$/.exec(part.trimEnd()) ?? [];
    return heading === undefined || section === undefined ? [] : [[section, heading]];
  });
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
