import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, it } from "vitest";
import { changelogPages } from "../../package/changelog.ts";

const root = join(import.meta.dirname, "../../..");

it("links the changelog and the manual to each other within the package", () => {
  const pages = changelogPages(root);
  const targets = [...pages].flatMap(([page, text]) =>
    [...text.matchAll(/\]\((?!https?:)([^)#]+)/g)].map(([, link = ""]) => join(dirname(page), link)),
  );
  expect(targets).toEqual(expect.arrayContaining([...pages.keys()]));
  const isPackaged = (path: string) =>
    pages.has(path) || (!path.startsWith("..") && existsSync(join(root, "docs", path)));
  expect(targets.filter((path) => !isPackaged(path))).toEqual([]);
});
