// Builds the guest of `npm run bench:vms -- --twins` (packages/lab/src/bench/twins).
import { sources } from "./apt-mirrors.ts";
import { ensureCachedSystem } from "./cached-system.ts";
import { databaseGuestPackages } from "./debian-packages.ts";
import { SetupStop } from "./report.ts";

export async function ensureDatabaseGuest(root: string): Promise<void> {
  if (process.arch !== "x64") {
    throw new SetupStop(`the database guest is for x64; this computer is ${process.arch}.`);
  }
  await ensureCachedSystem(root, {
    name: "database-guest",
    scripts: ["database-guest.sh", "chroot.sh"],
    args: [databaseGuestPackages.join(","), sources("bookworm")],
  });
}
