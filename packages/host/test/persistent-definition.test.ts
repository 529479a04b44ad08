import { describe, expect, it } from "vitest";
import { isOnlyNewChain } from "../src/persistent/compare-definitions.ts";
import {
  editToStore,
  persistentDefinition,
  plainDefinition,
  plainSnapshot,
  preparedSnapshot,
  unpreparedPart,
  withErrorDefaults,
  withImagesOf,
} from "../src/resources.ts";

const SOURCE = "<source file='/images/a.qcow2'/>";
const STORED = `<domain type='qemu'><name>a</name><uuid>00000000-0000-4000-8000-000000000001</uuid>
<memory>16384</memory><vcpu>1</vcpu><os><type>hvm</type></os><devices>
<disk type='file' device='disk'><driver name='qemu' type='qcow2'/>${SOURCE}<target dev='vda'/></disk>
<interface type='bridge'><source bridge='br0'/></interface></devices></domain>`;
const PREPARED = persistentDefinition(STORED);
const OVERLAID = STORED.replace(
  SOURCE,
  `<source file='/images/top'/><backingStore type='file'>${SOURCE}</backingStore>`,
);

const NFS = "nfs path='/images' address='10.0.9.1' port='2049' directory='/vms' version='4.2'";
const marked = (mark: string, xml = STORED) =>
  xml.replace(
    "<memory>",
    `<metadata><q:storage xmlns:q='urn:quorate:storage:1'><q:${mark}/></q:storage></metadata>$&`,
  );

describe("a definition that a tool starts", () => {
  it("may have more memory and fewer devices", () => {
    const edited = PREPARED.replace("16384", "32768").replace(/<interface.*<\/interface>/, "");
    expect(unpreparedPart(edited, PREPARED)).toBeNull();
  });

  it.each([
    ["its user", /<seclabel.*<\/seclabel>/, ""],
    ["disk vda", "a.qcow2", "b.qcow2"],
    ["a NIC", /<target dev="qv[^>]*>/, ""],
    ["a NIC", "br0", "br1"],
    ["its UEFI variables or TPM", "</devices>", "<tpm><backend type='emulator'/></tpm>$&"],
    ["a device that no lease fences", "</devices>", "<hostdev/>$&"],
  ])("must not differ in %s", (part, from, to) => {
    expect(unpreparedPart(PREPARED.replace(from, to), PREPARED)).toBe(part);
  });

  it("may leave backing images to the headers, unless they need a preparation", () => {
    const partOf = (stored: string) =>
      unpreparedPart(
        persistentDefinition(stored.replace(/<backingStore.*<\/backingStore>/, "")),
        persistentDefinition(stored),
      );
    expect(partOf(OVERLAID)).toBeNull();
    expect(partOf(marked(NFS, OVERLAID))).toBe("the backing chain of disk vda");
  });

  it("may have the network disk that a block copy has replaced, but no other block device", () => {
    const withSource = (type: string, source: string) =>
      withImagesOf(STORED.replace("'file' device", `'${type}' device`).replace(SOURCE, source), STORED);
    const nbd = "<source protocol='nbd' name='a'><host name='10.0.9.1'/></source>";
    expect(withSource("network", nbd)).toContain('protocol="nbd"');
    expect(withSource("block", "<source dev='/dev/sdb'/>")).toBeNull();
  });
});

it("tells an external snapshot and its merge from an edit", () => {
  expect(isOnlyNewChain(STORED, OVERLAID, OVERLAID)).toBe(true);
  expect(isOnlyNewChain(OVERLAID, STORED, STORED)).toBe(true);
  expect(isOnlyNewChain(STORED, OVERLAID, STORED)).toBe(false);
  expect(isOnlyNewChain(STORED, OVERLAID.replace("16384", "32768"), OVERLAID)).toBe(false);
});

it("prepares a snapshot from before an adoption and a rename, once", async () => {
  const prepare = (xml: string) => preparedSnapshot(xml, STORED, (each) => Promise.resolve(each));
  const once = await prepare(
    `<domainsnapshot><name>s</name>${STORED.replace(">a<", ">old<")}</domainsnapshot>`,
  );
  expect(once).toBe(`<domainsnapshot><name>s</name>${withErrorDefaults(PREPARED)}</domainsnapshot>`);
  expect(await prepare(`${once}\n`)).toBe(`${once}\n`);
});

describe("the error defaults in libvirt's definition", () => {
  const POLICIES = 'error_policy="enospace" rerror_policy="report"';
  const presence = { keepExistingSnapshots: () => Promise.resolve(null), noteDropped: () => undefined };
  function storedAfter(stored: string, edit: (xml: string) => string) {
    const before = withErrorDefaults(persistentDefinition(stored));
    const catalog = () => Promise.resolve({ entries: [], current: null });
    return editToStore(
      { vm: "a", before, after: edit(before), live: undefined, overlays: new Map(), catalog },
      presence,
    );
  }

  it.each([
    ["none", /^/],
    ["all arguments", /<qemu:commandline.*commandline>/],
    ["one argument", /<qemu:arg value="-global"\/>/],
    ["one pair", /<qemu:arg[^>]*><qemu:arg[^>]*>/],
  ])("are not stored with an edit that removes %s of them", async (_, removed) => {
    expect(await storedAfter(STORED, (xml) => xml.replace(removed, ""))).not.toMatch(
      /commandline|error_policy/,
    );
  });

  it("are not stored with an edit that sets one of a local disk's policies", async () => {
    const stored = await storedAfter(STORED, (xml) => xml.replace('"enospace"', '"stop"'));
    expect(stored?.match(/\w+_policy="\w+"/g)).toEqual(['error_policy="stop"']);
  });

  it("leave a shared disk the same policy if an edit sets it, and let a tool start it", async () => {
    const edit = (xml: string) => xml.replace('error_policy="stop" rerror_policy="stop"', POLICIES);
    const stored = (await storedAfter(marked(NFS), edit)) ?? "";
    expect(stored).toContain(POLICIES);
    const prepared = persistentDefinition(stored);
    expect(unpreparedPart(withErrorDefaults(prepared), prepared)).toBeNull();
  });
});

describe("what a released VM leaves to libvirt", () => {
  it("has its own paths and MAC address, and lets libvirt change the owner of an image on NFS", () => {
    const stored = marked(NFS);
    expect(persistentDefinition(stored)).toContain('relabel="no"');
    const plain = plainDefinition(stored);
    expect(plain).not.toMatch(/quorate|seclabel|"qv/);
    expect(plain).toContain(/<mac [^>]*>/.exec(PREPARED)?.[0]);
  });

  it("reverts to the copy of replicated disks that was kept", async () => {
    const ran = persistentDefinition(
      marked("replicated path='/images/a.qcow2' type='file' replication='r' volume='0'"),
    );
    const stored = STORED.replace("/images/a", "/copies/a");
    const plain = await plainSnapshot(`<domainsnapshot>${ran}</domainsnapshot>`, stored);
    expect(plain).toContain('file="/copies/a.qcow2"');
    expect(plain).not.toMatch(/quorate|seclabel/);
    expect(await plainSnapshot(`${plain}\n`, stored)).toBe(`${plain}\n`);
  });
});
