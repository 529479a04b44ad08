import { globSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";

const CHANGELOG = "CHANGELOG.md";

/** Returns CHANGELOG.md and the pages of docs/, by their paths in the package's documentation directory. */
export function documentationPages(root: string): Map<string, string> {
  const sources = [CHANGELOG, ...globSync("docs/**/*.md", { cwd: root }).toSorted()];
  return new Map(
    sources.map((source) => [
      packagedPath(source),
      withPackagedLinks(source, readFileSync(join(root, source), "utf8")),
    ]),
  );
}

/** The documentation directory holds the contents of docs/, one level higher than in the repository. */
function packagedPath(source: string): string {
  return source.replace(/^docs\//, "");
}

/** The package has no other files of the repository, so a link to one becomes text that says where to find it. */
function withPackagedLinks(source: string, text: string): string {
  const links = /\[([^\]]*)\]\((?!https?:)([^)#]+)(#[^)]*)?\)/g;
  return text.replaceAll(links, (link, label: string, path: string, anchor: string | undefined) => {
    const target = join(dirname(source), path);
    if (target !== CHANGELOG && !target.startsWith("docs/"))
      return `${label} (\`${target}\` in the source tree)`;
    if (source !== CHANGELOG && target !== CHANGELOG) return link;
    return `[${label}](${relative(dirname(packagedPath(source)), packagedPath(target))}${anchor ?? ""})`;
  });
}
