import { readDefinition } from "../../src/index.ts";
import { mentioning } from "@quorate/testing";
import { expect, it } from "vitest";
import { differencesOf } from "../../src/definition/differences.ts";

const FILE = "<disk type='file'><source file='/srv/a.raw'/><target dev='vda'/></disk>";
const VOLUME = "<disk type='volume'><source pool='srv' volume='a.raw'/><target dev='vda'/></disk>";
const NBD =
  "<disk type='network'><source protocol='nbd' name='a'><host name='10.0.9.1'/></source><target dev='vda'/></disk>";
const OVERLAY = FILE.replace(
  "a.raw'/>",
  "overlay'/><backingStore type='file'><source file='/srv/a.raw'/></backingStore>",
);
const BRIDGE = "<interface type='bridge'><source bridge='vmbr0'/></interface>";
const NETWORK = "<interface type='network'><source network='lan'/></interface>";
const RESOLVED_NETWORK =
  "<interface type='bridge'><source network='lan' forward='bridge' bridge='vmbr0'/></interface>";

const withDevices = (devices: string) =>
  readDefinition(
    `<domain><name>a</name><uuid>${"1".repeat(32)}</uuid><memory>1024</memory><devices>${devices}</devices></domain>`,
    "a.xml",
  );

it.each([
  ["another file", FILE.replace("a.raw", "b.raw"), FILE, ["vda on /srv/b.raw instead of /srv/a.raw"]],
  ["another export", NBD.replace("'a'", "'b'"), NBD, ["vda on nbd:b instead of nbd:a"]],
  ["another bridge", BRIDGE.replace("0", "1"), BRIDGE, [mentioning("vmbr1 instead of vmbr0")]],
  ["a further NIC", BRIDGE + NETWORK, BRIDGE, ["2 NICs instead of 1 NIC"]],
  ["a volume that Quorate has resolved", VOLUME, FILE, []],
  ["the base of a snapshot", FILE, OVERLAY, []],
  [
    "a network that a running domain shows as a bridge",
    NETWORK,
    RESOLVED_NETWORK.replace("forward='bridge'", ""),
    [],
  ],
  ["a network that Quorate has resolved", NETWORK, RESOLVED_NETWORK, []],
])("compares a definition with %s", (_, libvirts, used, differences) => {
  expect(differencesOf(withDevices(libvirts), withDevices(used))).toEqual(differences);
});
