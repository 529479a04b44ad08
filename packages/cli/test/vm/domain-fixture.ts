/** Unmanaged domains, as a node reports them from its libvirt. */
export const DOMAINS = [
  {
    ...{ name: "old1", state: "off", autostart: true, persistent: true, problem: null, xml: "<old1/>" },
    meaning: {
      ...{ memoryMib: 512, vcpus: 2 },
      disks: [{ target: "vda", kind: "local", source: "/var/lib/old1.raw" }],
      obstacles: ["disk vda is on this host only (/var/lib/old1.raw)"],
    },
  },
  {
    ...{ name: "odd", state: "running", autostart: false, persistent: false, xml: "<odd/>" },
    ...{ meaning: null, problem: "odd:1:1: no memory. Give it some." },
  },
];

const leaving = (why: string[]) => ({
  obstacles: why.map((each) => ({ why: each, hint: "Take it out." })),
  ...{ sameProcessor: false, storages: ["10.0.9.1:10809"] },
});
const parsed = { memoryMib: 512, vcpus: 2, disks: [], obstacles: [] };

/** Unmanaged domains that are running. */
export const RUNNING_DOMAINS = [
  { ...{ name: "gpu1", leaving: leaving(["it has the PCI device 3b:00 of this host"]) }, meaning: parsed },
  { ...{ name: "web5", leaving: leaving([]) }, meaning: parsed },
].map((domain) => ({
  ...{ state: "running", autostart: true, persistent: true, problem: null, xml: "<web5/>" },
  ...domain,
}));

export const HUGE_DOMAIN = {
  ...{ name: "huge", state: "off", autostart: false, persistent: true, meaning: null },
  ...{ problem: "huge: it is too large.", xml: "x".repeat(300_000) },
};
