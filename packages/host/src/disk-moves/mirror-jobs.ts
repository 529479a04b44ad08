/** libvirt's side of a move with disks: a mirror job for each disk, which writes to the target's NBD server. */
import type { MovedFiles } from "@quorate/contracts";
import { z } from "zod";
import type { LibvirtClient } from "../hypervisor/libvirt-client.ts";

const JobsSchema = z.object({
  return: z.array(z.object({ device: z.string(), type: z.string(), speed: z.number() })),
});

/** With `--disks-port`, libvirt 9.0 keeps the port reserved, and refuses it to the next migration. */
export function mirrorFlags({ images }: MovedFiles, host: string, port: number): string[] {
  const targets = images.map(({ target }) => target).join();
  return ["--copy-storage-all", "--migrate-disks", targets, "--disks-uri", `tcp://${host}:${port}`];
}

/**
 * libvirt gives each job the migration's whole limit, and QEMU counts holes against it although it does not send them.
 * Returns how many jobs have no limit now.
 */
export async function liftMirrorLimits(libvirt: LibvirtClient, name: string): Promise<number> {
  const ask = (command: object) =>
    libvirt.runOnActive(name, (domain) => ["qemu-monitor-command", domain, JSON.stringify(command)]);
  const reply = await ask({ execute: "query-block-jobs" });
  const jobs = reply === null ? [] : JobsSchema.parse(JSON.parse(reply)).return;
  const mirrors = jobs.filter(({ type }) => type === "mirror");
  for (const { device, speed } of mirrors)
    if (speed > 0) await ask({ execute: "block-job-set-speed", arguments: { device, speed: 0 } });
  return mirrors.length;
}
