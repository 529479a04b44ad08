import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, it } from "vitest";
import { documentationPages } from "../../package/documentation.ts";

const root = join(import.meta.dirname, "../../..");

it("the packaged changelog and manual link only to files in the package", () => {
  const pages = documentationPages(root);
  const targets = [...pages].flatMap(([page, text]) =>
    [...text.matchAll(/\]\((?!https?:)([^)#]+)/g)].map(([, link = ""]) => join(dirname(page), link)),
  );
  expect(targets).toEqual(expect.arrayContaining(["CHANGELOG.md", "manual/upgrading.md"]));
  const isPackaged = (path: string) =>
    pages.has(path) || (!path.startsWith("..") && existsSync(join(root, "docs", path)));
  expect(targets.filter((path) => !isPackaged(path))).toEqual([]);
});
