/**
 * The text of the shell and Perl files that run on hosts; deploy/build/embed.ts puts it into the bundles. A shell file
 * is one piece of a script that plan/ assembles. It begins by naming the variables that it expects.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";

const read = (path: string) => readFileSync(join(import.meta.dirname, path), "utf8");

export const inspect = read("inspect.sh");
export const cutNetwork = read("cut-network.sh");
export const retestHook = read("retest-hook.sh");
export const selfTest = read("self-test.sh");
export const saveNotifyFile = read("save-notify-file.sh");

export const common = {
  environment: read("common/environment.sh"),
  fail: read("common/fail.sh"),
  keysDigest: read("common/keys-digest.sh"),
  lock: read("common/lock.sh"),
  outdatedProcesses: read("common/outdated-processes.sh"),
  saveFiles: read("common/save-files.sh"),
};

export const setup = {
  firstStart: read("setup/first-start.sh"),
  init: read("setup/init.sh"),
  makeHostKey: read("setup/make-host-key.sh"),
  prepare: read("setup/prepare.sh"),
  restartBus: read("setup/restart-bus.sh"),
  revive: read("setup/revive.sh"),
};

export const nodeChange = {
  acceptKey: read("node-change/accept-key.sh"),
  applyRevision: read("node-change/apply-revision.sh"),
  clear: read("node-change/clear.sh"),
  readKeys: read("node-change/read-keys.sh"),
  recover: read("node-change/recover.sh"),
  rekey: read("node-change/rekey.sh"),
  rotateKeys: read("node-change/rotate-keys.sh"),
  start: read("node-change/start.sh"),
  stop: read("node-change/stop.sh"),
};

export const packages = {
  manager: ["deb", "rpm", "package"].map((name) => read(`package/${name}.sh`)).join(""),
  awaitRollingRestart: read("package/await-rolling-restart.sh"),
  enterCache: read("package/enter-cache.sh"),
  installStored: read("package/install-stored.sh"),
  install: read("package/install.sh"),
  saveInstalled: read("package/save-installed.sh"),
  upload: read("package/upload.sh"),
};

export const probes = {
  run: read("probes/run-probe.sh"),
  runOnNode: read("probes/run-probe-on-node.sh"),
  prelude: read("probes/prelude.pl"),
  connect: read("probes/connect-probe.pl"),
  join: read("probes/join-probe.pl"),
  port: read("probes/port-probe.pl"),
  link: read("probes/link-probe.pl"),
};
