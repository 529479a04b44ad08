import { rmSync } from "node:fs";
import { parseConfiguration } from "@quorate/queries";
import { setHostKeys } from "@quorate/corosync-conf";
import { afterAll, describe, expect, it } from "vitest";
import { nextText } from "../src/commands/config/change.ts";
import { acceptKey, ownKey } from "../src/commands/cluster/keys.ts";
import { temporaryDirectory, CLUSTER_CONF } from "@quorate/testing";

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true, force: true }));

describe("a host's own key", () => {
  const key = ownKey({ nodeId: 4, keysDir: directory }).text.trim();

  it("is created only once", () => {
    expect(ownKey({ nodeId: 4, keysDir: directory }).text.trim()).toBe(key);
    expect(ownKey({ nodeId: 8, keysDir: directory }).text.trim()).not.toBe(key);
  });

  it("stays in the node list when a file or an earlier revision is applied", () => {
    const [file, others] = [CLUSTER_CONF, CLUSTER_CONF].map(
      (text) => parseConfiguration(text, "file").document,
    );
    if (file === undefined || others === undefined) throw new Error("two files");
    const running = nextText(CLUSTER_CONF, 2, ({ document }) => setHostKeys(document, 4, [key]), true);
    expect(running).toContain(`\t\thost_key: ${key}\n`);
    expect(nextText(running, 3, () => file, false)).toBe(running.replace("version: 2", "version: 3"));
    const foreign = setHostKeys(others, 8, [key]);
    expect(nextText(running, 3, () => foreign, false)).toBe(running.replace("version: 2", "version: 3"));
    expect(nextText(running, 3, () => file, true)).not.toContain("host_key");
  });

  it("is refused when mistyped, before any request is sent", async () => {
    const mistyped = acceptKey({ runDir: directory, stateDir: directory }, "4", key.slice(1));
    await expect(mistyped).rejects.toMatchObject({ code: "KEY_INVALID" });
  });
});
