import { readFileSync } from "node:fs";
import { join } from "node:path";

/**
 * Returns CHANGELOG.md and the page that links to it, by their paths in the package's documentation directory. That
 * directory holds the contents of docs/, one level higher than in the repository, so their links are adjusted.
 */
export function changelogPages(root: string): Map<string, string> {
  const read = (path: string) => readFileSync(join(root, path), "utf8");
  const changelog = read("CHANGELOG.md")
    // The package has no other files of the repository, so links to those become plain text.
    .replaceAll(/\[([^\]]*)\]\((?!docs\/|https?:|#)[^)]*\)/g, "$1")
    .replaceAll("](docs/", "](");
  const upgrading = read("docs/manual/upgrading.md").replaceAll("](../../CHANGELOG.md", "](../CHANGELOG.md");
  return new Map([
    ["CHANGELOG.md", changelog],
    ["manual/upgrading.md", upgrading],
  ]);
}
