import { assertNever } from "@quorate/contracts";
import type { CompletionPoint, Values } from "./points.ts";

export const SHELLS = ["bash", "zsh", "fish"] as const;
export type Shell = (typeof SHELLS)[number];

/**
 * Generates the completion script for a shell. It contains all commands and options, so it works without a running
 * node.
 */
export function completionScript(shell: Shell, points: readonly CompletionPoint[]): string {
  switch (shell) {
    case "bash":
      return bash(points);
    case "zsh":
      return zsh(points);
    case "fish":
      return fish(points);
    default:
      return assertNever(shell);
  }
}

const paths = (points: readonly CompletionPoint[]) =>
  points.map(({ path }) => path).filter((path) => path !== "/");

const flagsOf = ({ options }: CompletionPoint) => options.flatMap(({ flags }) => flags);

/** Returns the subcommands or argument choices to offer. A command that takes no argument offers its options. */
function candidatesOf(point: CompletionPoint): readonly string[] {
  if (point.commands.length > 0) return point.commands.map(({ name }) => name);
  if (typeof point.values === "object") return point.values;
  return point.values === "none" ? flagsOf(point) : [];
}

/** Lists each option that takes a value, qualified by its command's path: `/record:--out`. */
function optionsWithValues(
  points: readonly CompletionPoint[],
): { at: string[]; values: Exclude<Values, "none"> }[] {
  return points.flatMap((point) =>
    point.options.flatMap(({ flags, values }) =>
      values === "none" ? [] : [{ at: flags.map((flag) => `${point.path}:${flag}`), values }],
    ),
  );
}

/** Generates the `case` branches that complete option values, for bash and zsh. */
function cases(
  points: readonly CompletionPoint[],
  answer: (values: Exclude<Values, "none">) => string,
): string {
  return optionsWithValues(points)
    .map(({ at, values }) => `    ${at.map((place) => `"${place}"`).join("|")}) ${answer(values)}; return ;;`)
    .join("\n");
}

const list = (words: readonly string[]) => words.join(" ");

function bash(points: readonly CompletionPoint[]): string {
  const answer = (values: Exclude<Values, "none">) => {
    if (typeof values === "object") return `COMPREPLY=($(compgen -W "${list(values)}" -- "$current"))`;
    return values === "file" ? "_quorate_files" : "COMPREPLY=()";
  };
  const branches = points.map((point) => {
    const isFile = point.values === "file" ? "yes" : "";
    return `    "${point.path}") words="${list(candidatesOf(point))}"; flags="${list(flagsOf(point))}"; file=${isFile} ;;`;
  });
  return `# bash completion of quorate. Made by: quorate completion bash
_quorate_files() {
  compopt -o filenames 2> /dev/null
  local found
  mapfile -t found < <(compgen -f -- "$current")
  COMPREPLY+=("\${found[@]}")
}
_quorate() {
  COMPREPLY=()
  local current="\${COMP_WORDS[COMP_CWORD]}" previous="\${COMP_WORDS[COMP_CWORD-1]}"
  local at=/ words= flags= file= word
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case "\${at%/}/$word" in
      ${paths(points).join("|")}) at="\${at%/}/$word" ;;
    esac
  done
  case "$at:$previous" in
${cases(points, answer)}
  esac
  case "$at" in
${branches.join("\n")}
  esac
  case "$current" in
    -*) COMPREPLY=($(compgen -W "$flags" -- "$current")) ;;
    *)
      COMPREPLY=($(compgen -W "$words" -- "$current"))
      if [ -n "$file" ]; then _quorate_files; fi
      ;;
  esac
}
complete -F _quorate quorate
`;
}

function zsh(points: readonly CompletionPoint[]): string {
  const answer = (values: Exclude<Values, "none">) => {
    if (typeof values === "object") return `compadd -- ${list(values)}`;
    return values === "file" ? "_files" : "_message value";
  };
  const branches = points.map((point) => {
    const isFile = point.values === "file" ? "yes" : "";
    return `    "${point.path}") offered=(${list(candidatesOf(point))}); flags=(${list(flagsOf(point))}); file=${isFile} ;;`;
  });
  return `#compdef quorate
# zsh completion of quorate. Made by: quorate completion zsh
_quorate() {
  local current="\${words[CURRENT]}" previous="\${words[CURRENT-1]}"
  local at=/ file= word
  local -a offered flags
  for word in "\${(@)words[2,CURRENT-1]}"; do
    case "\${at%/}/$word" in
      ${paths(points).join("|")}) at="\${at%/}/$word" ;;
    esac
  done
  case "$at:$previous" in
${cases(points, answer)}
  esac
  case "$at" in
${branches.join("\n")}
  esac
  if [[ "$current" == -* ]]; then
    compadd -- "\${flags[@]}"
    return
  fi
  if (( \${#offered} )); then compadd -- "\${offered[@]}"; fi
  if [[ -n "$file" ]]; then _files; fi
}
if [[ "\${funcstack[1]}" == _quorate ]]; then _quorate "$@"; else compdef _quorate quorate; fi
`;
}

/** Wraps the text in single quotes, with fish's escapes. */
function quoted(text: string): string {
  return `'${text.replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'`;
}

function fish(points: readonly CompletionPoint[]): string {
  const lines = points.flatMap((point) => {
    const here = `complete -c quorate -n ${quoted(`__quorate_at ${point.path}`)}`;
    const commands = point.commands.map(
      ({ name, description }) => `${here} -a ${name} -d ${quoted(description)}`,
    );
    const choices =
      typeof point.values === "object" ? [`${here} -a ${quoted(list(point.values))}`] : ([] as string[]);
    const files = point.values === "file" ? [`${here} -F`] : [];
    const options = point.options.map(({ flags, description, values }) => {
      const names = flags.map((flag) =>
        flag.startsWith("--") ? `-l ${flag.slice(2)}` : `-s ${flag.slice(1)}`,
      );
      return `${here} ${names.join(" ")} ${fishValues(values)}-d ${quoted(description)}`;
    });
    return [...commands, ...choices, ...files, ...options];
  });
  return `# fish completion of quorate. Made by: quorate completion fish
function __quorate_at
  set -l at /
  for word in (commandline -opc)[2..-1]
    set -l next (string trim -r -c / -- $at)/$word
    if contains -- $next ${paths(points).join(" ")}
      set at $next
    end
  end
  test $at = $argv[1]
end
complete -c quorate -f
${lines.join("\n")}
`;
}

function fishValues(values: Values): string {
  if (values === "none") return "";
  if (typeof values === "object") return `-x -a ${quoted(list(values))} `;
  return values === "file" ? "-r -F " : "-x ";
}
