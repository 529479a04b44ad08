/** Guards the VMs of these definition files on a throwaway host, with the marks that `vm define` would give them. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRealStorageProbe, createStorageDrivers, HostStorage } from "../../src/index.ts";
import { StartGuard } from "../../src/resources.ts";
import { monotonicNowUs } from "../../src/tools/host-context.ts";
import { entryOf, LIFE_STATE } from "./domains.ts";
import { testerOn } from "./testers.ts";

const host = { nowUs: monotonicNowUs };
const probe = createRealStorageProbe(host);
const storage = new HostStorage(createStorageDrivers({ host, node: 2, clusterName: "test", probe }));
const vms = [];
for (const file of process.argv.slice(2))
  vms.push(
    entryOf((await storage.recognise(readFileSync(file, "utf8"), () => true, { marksOnly: true })).xml),
  );
mkdirSync("/var/lib/quorate/machines", { recursive: true });
writeFileSync("/var/lib/quorate/machines/life.state", LIFE_STATE);
const guard = new StartGuard(host, { stateDir: "/var/lib/quorate", runDir: "/run/quorate" });
await guard.write(vms);
const answer = {
  gap: (await guard.install(testerOn(host))).startGuardGap,
  keys: vms.map(({ diskKeys }) => diskKeys[0]),
};
process.stdout.write(JSON.stringify(answer), () => process.exit(0));
