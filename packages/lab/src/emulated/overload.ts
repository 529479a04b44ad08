/** Overloads an emulated host from its guests' slice. The host has its own kernel, so nothing else is affected. */
import type { EmulatedHost } from "./emulated-host.ts";

const ADD_SWAP = "fallocate -l 1G /swap; chmod 600 /swap; mkswap -q /swap; swapon /swap";

/** Huge pages take all but 128 MiB at once. Under emulation, writing to that much memory would take minutes. */
const TAKE_MEMORY = `sync; echo 3 > /proc/sys/vm/drop_caches
awk '/^MemAvailable:/ { print int(($2 / 1024 - 128) / 2) }' /proc/meminfo > /proc/sys/vm/nr_hugepages`;

/** Each is a shell script that runs until it is stopped. */
const LOADS = {
  cpu: "for _ in $(seq $((4 * $(nproc)))); do while :; do :; done & done; wait",
  // The node's state is on the same file system.
  disk: "while :; do dd if=/dev/zero of=/var/lib/overload bs=1M count=256 conv=fsync status=none; done",
  // It keeps writing to 256 MiB more than the host has available.
  memory: `perl -e 'open my $info, "<", "/proc/meminfo"; my ($kib) = map { /^MemAvailable: *(\\d+)/ } <$info>;
my @chunks = ("") x (256 + $kib / 1024);
while (1) { for my $chunk (@chunks) { vec($chunk, 4096 * $_, 8) ^= 1 for reverse 0 .. 255 } }'`,
};
const UNITS = Object.keys(LOADS).map((name) => `overload-${name}`);

/** Resolves when every core is busy, the disk is being written to without a pause, and the host swaps. */
export async function startOverload(host: EmulatedHost): Promise<void> {
  await host.run(`${ADD_SWAP}\n${TAKE_MEMORY}`);
  for (const [name, script] of Object.entries(LOADS))
    await host.run(`cat > /root/overload-${name}`, { input: script });
  const starts = UNITS.map((unit) => `systemd-run --slice=machine.slice --unit=${unit} sh /root/${unit}`);
  const untilSwapping = "while grep -qx 'pswpout 0' /proc/vmstat; do sleep 1; done";
  await host.run([...starts, untilSwapping].join("\n"));
}

/** Throws if a load had ended by itself, for example because it was killed for lack of memory. */
export async function stopOverload(host: EmulatedHost): Promise<void> {
  await host.run(UNITS.map((unit) => `systemctl is-active ${unit}\nsystemctl stop ${unit}`).join("\n"));
  await host.run("echo 0 > /proc/sys/vm/nr_hugepages");
}
