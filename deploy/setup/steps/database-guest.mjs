// Builds the guest of `npm run bench:vms -- --twins` (packages/lab/src/bench/twins).
import { ensureCachedSystem } from "./cached-system.mjs";
import { databaseGuestPackages } from "./debian-packages.mjs";
import { sources } from "./debian-trees.mjs";
import { SetupStop } from "./report.mjs";

/** @param {string} root the checkout */
export async function ensureDatabaseGuest(root) {
  if (process.arch !== "x64") {
    throw new SetupStop(`the database guest is for x64; this computer is ${process.arch}.`);
  }
  await ensureCachedSystem(root, {
    name: "database-guest",
    scripts: ["database-guest.sh", "chroot.sh"],
    args: [databaseGuestPackages.join(","), sources("bookworm")],
  });
}
