import { expect, it } from "vitest";
import { readDefinition } from "../../src/index.ts";
import { diskKeysOf } from "../../src/resources.ts";
import { diskOf, domainOf, fileDisk } from "./domains.ts";

const LUN = "naa.6001405aaaaaaaaaaaaaaaaaaaaaaaaa";

it.each([
  ["a local file", "", fileDisk("/images//a"), { onAllHosts: [], onItsHost: ["alone:file:/images/a"] }],
  [
    "a file on NFS",
    "<q:nfs path='/srv' address='10.0.9.1' port='2049' directory='/export' version='3'/>",
    fileDisk("/srv/a"),
    { onAllHosts: ["alone:id:nfs:10.0.9.1:/export/a", "alone:absent:/srv/a"], onItsHost: [] },
  ],
  [
    "a volume on a SAN",
    `<q:san path='/dev/vg/a' luns='${LUN}' volume='LVM-a'/>`,
    diskOf("block", "<source dev='/dev/vg/a'/>"),
    { onAllHosts: ["alone:id:LVM-a", "alone:absent:/dev/vg/a", `backing:within:${LUN}`], onItsHost: [] },
  ],
  [
    "a replicated disk",
    "<q:replicated path='/images/a' type='file' replication='r1' volume='0'/>",
    fileDisk("/images/a"),
    { onAllHosts: ["alone:file:/dev/quorate/r1-0"], onItsHost: [] },
  ],
])("the start guard's keys of %s", (_what, mark, disk, expected) => {
  const metadata = `<metadata><q:storage xmlns:q='urn:quorate:storage:1'>${mark}</q:storage></metadata><os>`;
  const { disks } = readDefinition(domainOf("web", 1, disk).replace("<os>", metadata), "the definition");
  expect(diskKeysOf(disks)).toEqual(expected);
});
