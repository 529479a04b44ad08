import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@quorate/testing";
import { expect, it, onTestFinished, vi } from "vitest";
import { StartGuard } from "../../src/resources.ts";
import { monotonicNowUs } from "../../src/tools/host-context.ts";
import { ALLOWED } from "./testers.ts";

it("in a container, the start guard needs the host's hooks and a restart of libvirt, and is then kept intact", async () => {
  const root = temporaryDirectory();
  vi.stubEnv("QUORATE_IN_CONTAINER", "1");
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(root, { recursive: true });
  });
  const install = () =>
    new StartGuard({ nowUs: monotonicNowUs }, { stateDir: "/state", runDir: "/run", root })
      .install(ALLOWED)
      .then(({ startGuardGap }) => startGuardGap);
  const startDaemon = (pid: string) => writeFileSync(join(root, "run/libvirt/qemu/driver.pid"), pid);
  const hooks = join(root, "etc/libvirt/hooks");

  expect((await install())?.remedy).toContain("compose.yaml");
  for (const directory of [hooks, join(root, "run/libvirt/qemu")]) mkdirSync(directory, { recursive: true });
  startDaemon("100");
  for (let attempt = 0; attempt < 2; attempt += 1)
    expect((await install())?.remedy).toContain("systemctl try-restart");
  startDaemon("200");
  expect(await install()).toBeNull();

  const hook = join(hooks, "qemu.d/quorate");
  const intact = readFileSync(hook, "utf8");
  writeFileSync(hook, "exit 1");
  expect(await install()).toBeNull();
  expect([readFileSync(hook, "utf8"), readdirSync(hooks)]).toEqual([intact, ["qemu.d"]]);
});
