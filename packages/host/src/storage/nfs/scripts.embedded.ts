/** The text of this kind's programs; deploy/build/embed.ts puts it into the bundles. The shell's run under `sh -eu`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

const read = (name: string) => readFileSync(join(import.meta.dirname, "scripts", `${name}.sh`), "utf8");

export const NFS_SCRIPTS = {
  access: read("access"),
  bind: read("bind"),
  connections: read("connections"),
  forward: read("forward"),
  leave: read("leave"),
  link: read("link"),
  mount: read("mount"),
  processes: read("processes"),
  reconnect: read("reconnect"),
  release: read("release"),
  serves: read("serves"),
  show: read("show"),
  survey: read("survey"),
  ungroup: read("ungroup"),
};

export const RELOCK_SCRIPT = readFileSync(join(import.meta.dirname, "scripts", "relock.pl"), "utf8");
