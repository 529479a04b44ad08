/**
 * What the twin test can type, by the command of `virsh help` that it is about. Pure.
 *
 * A script is the same for all twins. It runs on the VM's host with these variables: `vm` is the name, `dir` a directory
 * that the hosts share, `mac` the start of its MAC addresses, and `next` the address of another host.
 */
import { type Facts, valuesOf, wordsOf } from "./facts.ts";

export type Disturbance = "move" | "power-cut" | "outage";
/** `undo` is for a command that Quorate undoes. It does the same to the other twins. */
export type Typed = { script: string; undo?: string };
export type TwinStep = Typed | { disturbance: Disturbance };

/** The plain twin's facts, the step's number, and the seed's choices. */
export type Situation = { facts: Facts; step: number; one: <Choice>(...choices: Choice[]) => Choice };
type Steps = string | (string | TwinStep)[];
type Condition = (facts: Facts) => boolean;
export type Operation = { weight: number; fits: Condition; steps: (situation: Situation) => Steps };

/** The hosts limit the bandwidth to this port, so that a migration's last round takes a second. */
export const SLOW_PORT = 49_300;

const always: Condition = () => true;
const running: Condition = (facts) => facts["state"] === "running";
const paused: Condition = (facts) => facts["state"] === "paused";
const off: Condition = (facts) => facts["state"] === "shut off";
const active: Condition = (facts) => !off(facts);
/** A paused guest releases a device only when it is resumed, which would then be a race. */
const notPaused: Condition = (facts) => !paused(facts);
const saved: Condition = (facts) => facts["managed save"] === "yes";
const hasImage: Condition = (facts) => wordsOf(facts["files"]).includes("memory");
/** A restore after the disks have changed corrupts them under plain libvirt too, so there is nothing to compare with. */
const disksMayChange: Condition = (facts) => !saved(facts) && !hasImage(facts);
const canBoot: Condition = (facts) => off(facts) && !hasImage(facts);
const hasSnapshot: Condition = (facts) => facts["snapshots"] !== "";
const hasCheckpoint: Condition = (facts) => facts["checkpoints"] !== "";
const hasOverlay: Condition = (facts) => "live/devices/disk/backingStore/@type" in facts;
const hasSecondDisk: Condition = (facts) => disksOf(facts).includes("vdb");

function devices(facts: Facts, kind: string, path: string): string[] {
  return valuesOf(facts, new RegExp(`^${off(facts) ? "config" : "live"}/devices/${kind}[^/]*/${path}$`));
}
const disksOf = (facts: Facts) => devices(facts, "disk", "target/@dev").filter((disk) => disk !== "hdc");
const nicsOf = (facts: Facts) => devices(facts, "interface", "mac/@address");

const scope = ({ facts, one }: Situation) =>
  off(facts) ? "--config" : one("--live", "--config", "--live --config", "--live --config");
const snapshot = ({ facts, one }: Situation) => one(...wordsOf(facts["snapshots"])).replace(/<.*/, "");
const checkpoint = ({ facts, one }: Situation) => one(...wordsOf(facts["checkpoints"]));
const newMac = ({ step }: Situation) => `$mac:${step.toString(16).padStart(2, "0")}`;
const withXml = (xml: string, command: string) => `echo "${xml}" | virsh ${command}`;
const description = ({ step }: Situation) =>
  `sed -e '/^  <description/d' -e '2a<description>d${step}</description>'`;
const edited = (situation: Situation, command: string) =>
  `EDITOR="${description(situation)} -i" virsh ${command}`;

function takeSnapshot({ facts, step, one }: Situation): string {
  const overlays = disksOf(facts).map((disk) => `--diskspec ${disk},file=$dir/${disk}.s${step}`);
  const diskOnly = `--disk-only --atomic ${overlays.join(" ")}`;
  const withMemory = `--memspec $dir/memory.s${step} ${overlays.join(" ")}`;
  const flags = one(
    "",
    "",
    diskOnly,
    diskOnly,
    `${diskOnly} --no-metadata`,
    off(facts) ? diskOnly : withMemory,
    off(facts) ? diskOnly : withMemory,
  );
  return `virsh snapshot-create-as $vm s${step} ${flags}`.trim();
}

/** Whether an empty drive can be ejected depends on whether the VM was migrated, so it is never tried. */
function changeMedium(situation: Situation): string {
  const change = `virsh change-media $vm hdc ${scope(situation)}`;
  return `${change} --update $dir/${situation.one("a", "b")}.iso${situation.one("", "", `; ${change} --eject`)}`;
}

/** A medium that only the VM's host has is there during a move. */
const LOCAL_MEDIUM: Steps = [
  "truncate -s 1M /var/lib/libvirt/images/$vm.iso; virsh change-media $vm hdc /var/lib/libvirt/images/$vm.iso --update --live",
  { disturbance: "move" },
  "virsh change-media $vm hdc $dir/a.iso --update --live; rm -f /var/lib/libvirt/images/$vm.iso",
];

const MIGRATE =
  "virsh migrate $vm qemu+ssh://$next/system --live --persistent --undefinesource --migrateuri tcp://$next";
/** With so much downtime allowed, nearly all memory is sent in the last round. */
export const SLOW_MIGRATION = `virsh migrate-setmaxdowntime $vm 60000; ${MIGRATE}:${SLOW_PORT}`;

function backup({ facts, step, one }: Situation, mode: "push" | "pull"): string {
  const since = one("", ...wordsOf(facts["checkpoints"]).map((name) => `<incremental>${name}</incremental>`));
  const server = mode === "pull" ? "<server transport='unix' socket='$dir/backup.socket'/>" : "";
  const disk = `<disk name='vda' type='file'><${mode === "pull" ? "scratch" : "target"} file='$dir/backup${step}'/></disk>`;
  const xml = `<domainbackup mode='${mode}'>${since}${server}<disks>${disk}</disks></domainbackup>`;
  return withXml(xml, "backup-begin $vm /dev/stdin");
}

const UNTIL_JOB_ENDS = "while virsh domjobinfo $vm | grep -q Backup; do sleep 0.1; done";
const blockCopy = ({ step }: Situation) =>
  `virsh blockcopy $vm vda $dir/vda.copy${step} --transient-job --wait`;

function operation(weight: number, fits: Condition, steps: Steps | Operation["steps"]): Operation {
  return { weight, fits, steps: typeof steps === "function" ? steps : () => steps };
}

/** A setting that takes `--live` and `--config`. */
function setting(...variants: string[]): Operation {
  return operation(3, always, (now) => `virsh ${now.one(...variants)} ${scope(now)}`);
}

/** Commands that only read, or change nothing that is compared. Each is drawn seldom, and for its exit code. */
function queries(fits: Condition, commands: string, argument: (now: Situation) => string) {
  const query = (name: string) => operation(1, fits, (now) => `virsh ${name} ${argument(now)}`);
  return Object.fromEntries(wordsOf(commands).map((name) => [name, query(name)]));
}

const POWER = {
  start: operation(
    150,
    canBoot,
    ({ one }) => `virsh start $vm${one("", "", "", "", " --paused", " --force-boot")}`,
  ),
  create: operation(
    6,
    (facts) => off(facts) && disksMayChange(facts),
    "virsh dumpxml $vm | virsh create /dev/stdin",
  ),
  shutdown: operation(14, running, "virsh shutdown $vm"),
  destroy: operation(10, active, ({ one }) => `virsh destroy $vm${one("", " --graceful")}`),
  reboot: operation(5, running, "virsh reboot $vm"),
  reset: operation(5, running, "virsh reset $vm"),
  suspend: operation(8, running, "virsh suspend $vm"),
  resume: operation(150, paused, "virsh resume $vm"),
  dump: operation(
    3,
    active,
    ({ one }) => `virsh dump $vm $dir/core ${one("--live", "--memory-only")}; rm $dir/core`,
  ),
  // The twins that migrate would lose their checkpoints.
  migrate: operation(
    20,
    (facts) => active(facts) && !hasCheckpoint(facts),
    ({ one }) => one(MIGRATE, SLOW_MIGRATION),
  ),
  managedsave: operation(
    18,
    active,
    ({ one }) => `virsh managedsave $vm${one("", "", " --paused", " --running")}`,
  ),
  "managedsave-remove": operation(10, saved, "virsh managedsave-remove $vm"),
  "managedsave-edit": operation(10, saved, (now) => edited(now, "managedsave-edit $vm")),
  "managedsave-define": operation(
    10,
    saved,
    "virsh managedsave-dumpxml $vm | virsh managedsave-define $vm /dev/stdin --paused",
  ),
  save: operation(10, active, "virsh save $vm $dir/memory"),
  restore: operation(200, hasImage, "trap 'rm $dir/memory' EXIT; virsh restore $dir/memory"),
  "save-image-edit": operation(10, hasImage, (now) => edited(now, "save-image-edit $dir/memory")),
  "save-image-define": operation(
    10,
    hasImage,
    "virsh save-image-dumpxml $dir/memory | virsh save-image-define $dir/memory /dev/stdin --running",
  ),
};

const DEFINITION = {
  define: operation(
    4,
    always,
    (now) => `virsh dumpxml $vm --inactive | ${description(now)} | virsh define /dev/stdin`,
  ),
  edit: operation(4, always, (now) => edited(now, "edit $vm")),
  undefine: operation(4, always, [
    {
      // It deletes the previous step's change too, unless Quorate has stored that.
      script: "sleep 3; virsh dumpxml $vm --inactive > $dir/domain.xml; virsh undefine $vm",
      undo: "virsh define $dir/domain.xml",
    },
  ]),
  domrename: operation(8, off, [
    { script: "virsh domrename $vm $vm-new", undo: "virsh domrename $vm-new $vm" },
  ]),
  autostart: operation(3, always, [{ script: "virsh autostart $vm", undo: "virsh autostart $vm --disable" }]),
  metadata: operation(
    6,
    always,
    (now) =>
      `for key in ${now.one("a", "a b c d e f")}; do virsh metadata $vm urn:$key --key $key --set "<step>${now.step}</step>" ${scope(now)}; sleep 0.25; done`,
  ),
  desc: setting("desc $vm --new-desc text", "desc $vm --title --new-desc title"),
  setmem: setting("setmem $vm 12M", "setmem $vm 16M"),
  setmaxmem: setting("setmaxmem $vm 20M", "setmaxmem $vm 24M"),
  setvcpus: setting("setvcpus $vm 2"),
  setvcpu: setting("setvcpu $vm 1 --enable"),
  vcpupin: setting("vcpupin $vm 0 0"),
  emulatorpin: setting("emulatorpin $vm 0"),
  iothreadadd: setting("iothreadadd $vm 1"),
  iothreadpin: operation(3, always, (now) => {
    const flags = scope(now);
    return `virsh iothreadadd $vm 2 ${flags}; virsh iothreadpin $vm 2 0 ${flags}`;
  }),
  iothreadset: operation(
    6,
    (facts) => "live/iothreads" in facts,
    ({ facts }) =>
      `virsh iothreadset $vm ${facts["live/iothreadids/iothread/@id"]} --poll-max-ns 1000 --live`,
  ),
  iothreaddel: operation(
    8,
    (facts) => "config/iothreads" in facts,
    (now) => `virsh iothreaddel $vm ${now.facts["config/iothreadids/iothread/@id"]} ${scope(now)}`,
  ),
  dommemstat: setting("dommemstat $vm --period 10"),
  // `reboot destroy` is a listed difference.
  "set-lifecycle-action": setting(
    "set-lifecycle-action $vm crash preserve",
    "set-lifecycle-action $vm crash restart",
  ),
  blkdeviotune: setting("blkdeviotune $vm vda --total-iops-sec 1000"),
  domthrottlegroupset: setting("domthrottlegroupset $vm group --total-iops-sec 1000"),
  domthrottlegroupdel: operation(
    8,
    (facts) => valuesOf(facts, /throttlegroup/).length > 0,
    (now) => `virsh domthrottlegroupdel $vm group ${scope(now)}`,
  ),
  domiftune: setting("domiftune $vm $mac:00 --inbound 0"),
  "domif-setlink": operation(
    3,
    always,
    ({ one }) => `virsh domif-setlink $vm $mac:00 ${one("down", "up")}${one("", " --config")}`,
  ),
};

const DEVICES = {
  "attach-device": operation(
    20,
    (facts) => !hasSecondDisk(facts),
    (now) => `virsh attach-device $vm $dir/vdb.xml ${scope(now)}`,
  ),
  "detach-device": operation(
    8,
    (facts) => notPaused(facts) && hasSecondDisk(facts),
    (now) => `virsh detach-device $vm $dir/vdb.xml ${scope(now)}`,
  ),
  "attach-disk": operation(
    10,
    (facts) => !disksOf(facts).includes("vdc"),
    (now) => {
      const [file, format] = [`$dir/vdc.new${now.step}`, now.one("qcow2", "qcow2", "raw")];
      return `qemu-img create -q -f ${format} ${file} 4M; virsh attach-disk $vm ${file} vdc --subdriver ${format} ${scope(now)}`;
    },
  ),
  "detach-disk": operation(
    8,
    (facts) => notPaused(facts) && disksOf(facts).length > 1,
    (now) => `virsh detach-disk $vm ${disksOf(now.facts).at(-1)} ${scope(now)}`,
  ),
  "attach-interface": operation(
    18,
    (facts) => nicsOf(facts).length < 3,
    (now) => `virsh attach-interface $vm bridge vmbr0 --model virtio --mac ${newMac(now)} ${scope(now)}`,
  ),
  "detach-interface": operation(
    10,
    (facts) => notPaused(facts) && nicsOf(facts).length > 1,
    (now) => `virsh detach-interface $vm bridge --mac ${nicsOf(now.facts).at(-1)} ${scope(now)}`,
  ),
  "detach-device-alias": operation(3, notPaused, (now) => {
    const [alias, flags] = [`ua-rng${now.step}`, scope(now)];
    const xml = `<rng model='virtio'><backend model='builtin'/><alias name='${alias}'/></rng>`;
    return [
      withXml(xml, `attach-device $vm /dev/stdin ${flags}`),
      `virsh detach-device-alias $vm ${alias} ${flags}`,
    ];
  }),
  "change-media": operation(16, always, (now) =>
    running(now.facts) && now.one(true, false, false, false) ? LOCAL_MEDIUM : changeMedium(now),
  ),
  "update-device": operation(
    4,
    always,
    (now) =>
      `virsh change-media $vm hdc $dir/b.iso --update --print-xml | virsh update-device $vm /dev/stdin ${scope(now)}`,
  ),
  blockresize: operation(4, active, ({ step }) => `virsh blockresize $vm vda ${4 + step}M`),
  blockcommit: operation(14, hasOverlay, "virsh blockcommit $vm vda --active --shallow --pivot"),
  blockpull: operation(6, hasOverlay, "virsh blockpull $vm vda --wait"),
  blockcopy: operation(5, active, (now) => `${blockCopy(now)} ${now.one("--pivot", "--finish")}`),
  blockjob: operation(3, active, (now) => [
    blockCopy(now),
    `virsh blockjob $vm vda ${now.one("--abort", "--pivot")}`,
  ]),
};

const SNAPSHOTS = {
  "snapshot-create-as": operation(
    45,
    (facts) => disksMayChange(facts) && !hasCheckpoint(facts),
    takeSnapshot,
  ),
  "snapshot-create": operation(4, always, ({ step }) =>
    withXml(`<domainsnapshot><name>s${step}</name></domainsnapshot>`, "snapshot-create $vm /dev/stdin"),
  ),
  // libvirt names the new overlay by the second, so two reverts within one would fail.
  "snapshot-revert": operation(
    55,
    (facts) => disksMayChange(facts) && hasSnapshot(facts),
    (now) =>
      `sleep 1; virsh snapshot-revert $vm ${snapshot(now)}${now.one("", "", " --running", " --paused", " --force")}`,
  ),
  "snapshot-delete": operation(
    45,
    (facts) => disksMayChange(facts) && hasSnapshot(facts),
    (now) =>
      `virsh snapshot-delete $vm ${snapshot(now)}${now.one("", "", "", "", " --metadata", " --children")}`,
  ),
  "snapshot-edit": operation(4, hasSnapshot, (now) => edited(now, `snapshot-edit $vm ${snapshot(now)}`)),
  "snapshot-current": operation(3, hasSnapshot, (now) => `virsh snapshot-current $vm ${snapshot(now)}`),
  "checkpoint-create-as": operation(8, active, ({ step }) => `virsh checkpoint-create-as $vm c${step}`),
  "checkpoint-create": operation(3, active, ({ step }) =>
    withXml(`<domaincheckpoint><name>c${step}</name></domaincheckpoint>`, "checkpoint-create $vm /dev/stdin"),
  ),
  "checkpoint-delete": operation(
    30,
    hasCheckpoint,
    (now) => `virsh checkpoint-delete $vm ${checkpoint(now)}${now.one("", "", " --metadata")}`,
  ),
  "checkpoint-edit": operation(6, hasCheckpoint, (now) =>
    edited(now, `checkpoint-edit $vm ${checkpoint(now)}`),
  ),
  "backup-begin": operation(
    10,
    active,
    (now) => `${backup(now, "push")}; ${UNTIL_JOB_ENDS}; virsh domjobinfo $vm --completed | grep Completed`,
  ),
  "backup-dumpxml": operation(
    2,
    active,
    (now) => `${backup(now, "pull")}; virsh backup-dumpxml $vm; virsh domjobabort $vm; ${UNTIL_JOB_ENDS}`,
  ),
  domjobabort: operation(3, active, (now) => [
    backup(now, "pull"),
    `virsh domjobabort $vm; ${UNTIL_JOB_ENDS}`,
  ]),
};

const QUERIES = {
  ...queries(
    always,
    `domblkerror domblklist domcontrol domdirtyrate-calc domid domifaddr domiflist dominfo domjobinfo domstate domstats
      domthrottlegrouplist domuuid dumpxml guest-agent-timeout inject-nmi iothreadinfo migrate-compcache migrate-getmaxdowntime
      migrate-getspeed ttyconsole vcpucount vcpuinfo snapshot-list checkpoint-list`,
    () => "$vm",
  ),
  ...queries(always, "domblkinfo domblkstat", () => "$vm vda"),
  ...queries(always, "domif-getlink domifstat", () => "$vm $mac:00"),
  ...queries(always, "migrate-setmaxdowntime migrate-setspeed", () => "$vm 500"),
  ...queries(always, "domblkthreshold", () => "$vm vda 1M"),
  ...queries(always, "domname", () => "$(virsh domuuid $vm)"),
  ...queries(always, "domthrottlegroupinfo", () => "$vm group"),
  ...queries(always, "domxml-to-native", () => "qemu-argv --domain $vm"),
  ...queries(always, "list", () => "--all --name | grep -x $vm"),
  ...queries(always, "qemu-monitor-command", () => "$vm query-status"),
  ...queries(always, "send-key", () => "$vm KEY_A"),
  ...queries(saved, "managedsave-dumpxml", () => "$vm"),
  ...queries(hasImage, "save-image-dumpxml", () => "$dir/memory"),
  ...queries(hasSnapshot, "snapshot-dumpxml snapshot-info snapshot-parent", (now) => `$vm ${snapshot(now)}`),
  ...queries(
    hasCheckpoint,
    "checkpoint-dumpxml checkpoint-info checkpoint-parent",
    (now) => `$vm ${checkpoint(now)}`,
  ),
};

export const OPERATIONS: Readonly<Record<string, Operation>> = {
  ...POWER,
  ...DEFINITION,
  ...DEVICES,
  ...SNAPSHOTS,
  ...QUERIES,
};

export const DISTURBANCES: readonly Operation[] = [
  operation(28, running, [{ disturbance: "move" }]),
  operation(8, always, [{ disturbance: "power-cut" }]),
  operation(5, running, [{ disturbance: "outage" }]),
];
