import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";

export interface Release {
  /**
   * For example `0.1.0+20261219.224814`. The commit time in it makes apt treat each commit's package as newer than the
   * last.
   */
  version: string;
  /** The commit time in seconds, which is the date of every file in the package. */
  epoch: number;
  commit: string;
}

export function describeRelease(root: string): Release {
  const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { version: string };
  const [seconds = "", commit = ""] = execFileSync("git", ["log", "-1", "--format=%ct %h"], {
    cwd: root,
    encoding: "utf8",
  })
    .trim()
    .split(" ");
  const epoch = Number(seconds);
  const [date, time] = new Date(epoch * 1000)
    .toISOString()
    .replaceAll(/[-:]|\..*/g, "")
    .split("T");
  return { version: `${version}+${date}.${time}`, epoch, commit };
}
