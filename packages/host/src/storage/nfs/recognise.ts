/** Finds a VM's images on this host's NFS mounts, and what the host or the export still needs. It changes nothing. */
import { readFile } from "node:fs/promises";
import { networkInterfaces } from "node:os";
import { posix } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { vmUser } from "../../definition/vm-number.ts";
import type { HostImage, RecogniseOptions, Recognition } from "../storage-kind.ts";
import { classify } from "./classify.ts";
import { exportOf, exportsOf } from "./exports.ts";
import { firewallRemedy } from "./forwarding.ts";
import { CONTAINER_REMEDY, type HostShell } from "./host-shell.ts";
import { accessProblem, accessValues } from "./images.ts";
import { LOST_LOCKS_REMEDY } from "./lost-locks.ts";
import { isNfs, mountOf, parseMounts, pnfsMountsIn } from "./mount-table.ts";

const NOTHING: Recognition = { marks: [], warnings: [] };
/** A command waits 15 s for the list of a host's domains, which must arrive even if an export hangs. */
const SURVEY_TIMEOUT_MS = 7_000;
const TIMEOUT_MS = 10_000;

export async function recognise(
  shell: HostShell,
  all: readonly HostImage[],
  number: number,
  options: RecogniseOptions = {},
): Promise<Recognition> {
  const images = all.filter(({ type }) => type === "file");
  if (images.every(({ isMedium }) => isMedium)) return NOTHING;
  const mounts = parseMounts(
    await readFile(shell.isInContainer ? "/host/proc/1/mountinfo" : "/proc/self/mountinfo", "utf8").catch(
      () => "",
    ),
  );
  // Most hosts have no NFS, and need no process to find that out.
  if (!mounts.some((mount) => isNfs(mount) || mount.type === "autofs")) return NOTHING;
  try {
    return await survey(shell, images, number, options);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    const onNfs = images.find(({ path, isMedium }) => !isMedium && isNfs(mountOf(mounts, path)));
    if (onNfs === undefined) return NOTHING;
    if (error.code === "NOT_ROOT" && shell.isInContainer)
      return {
        marks: [],
        warnings: [`${onNfs.path} is on NFS, which this container cannot cut off. ${CONTAINER_REMEDY}`],
      };
    // A definition without marks would silently end the failover of a VM that had them.
    throw new QuorateError(
      "TOOL_FAILED",
      `${onNfs.path} is on an NFS mount that could not be examined: ${error.message}`,
      "Check that the NFS server answers, and define the VM again.",
    );
  }
}

async function survey(
  shell: HostShell,
  images: readonly HostImage[],
  number: number,
  { otherFiles = [], marksOnly = false, areImagesNew = false }: RecogniseOptions,
): Promise<Recognition> {
  const paths = [...images.map(({ path }) => path), ...otherFiles];
  const [mountinfo = "", mountstats = "", settings = "", ...realPaths] = splitSurvey(
    await shell.run("survey", paths, SURVEY_TIMEOUT_MS),
    paths.length,
  );
  const { marks, warnings } = classify(
    images.map(({ path, isMedium }, index) => ({
      path,
      realPath: realPaths[index] || posix.normalize(path),
      isMedium: isMedium === true,
    })),
    {
      mounts: parseMounts(mountinfo),
      pnfs: pnfsMountsIn(mountstats),
      ownAddresses: Object.values(networkInterfaces()).flatMap((each = []) =>
        each.map(({ address }) => address),
      ),
    },
    areImagesNew ? null : vmUser(number),
    otherFiles.map((path, index) => realPaths[images.length + index] || path),
  );
  if (marks.length === 0 || marksOnly) return { marks, warnings };
  const hasLocks = exportsOf(marks).some(({ version }) => version !== "3");
  const firewall = await firewallRemedy(shell.context, { isBeforeStart: true });
  const needs = [...settingWarnings(settings, hasLocks, shell.isInContainer), firewall ?? []].flat();
  if (areImagesNew) return needs.length === 0 ? { marks, warnings } : { marks: [], warnings: needs };
  for (const image of images) {
    const nfsExport = exportOf(marks, image.path);
    if (nfsExport === undefined) continue;
    const values = accessValues("check", image.path, image, nfsExport, number);
    const { exitCode } = await shell.attempt("access", values, TIMEOUT_MS);
    const { message, remedy } = accessProblem(exitCode, image, nfsExport, number);
    if (exitCode !== 0) needs.push(`${message}. ${remedy}`);
  }
  return { marks, warnings: [...warnings, ...needs] };
}

/** survey.sh prints the real paths first, because resolving them triggers automounts. */
function splitSurvey(output: string, pathCount: number): string[] {
  const parts = output.split("\0");
  return [...parts.slice(pathCount, pathCount + 3), ...parts.slice(0, pathCount)];
}

/** `settings` has the lines of survey.sh. `hasLocks` is true for NFSv4. */
export function settingWarnings(settings: string, hasLocks: boolean, isInContainer: boolean): string[] {
  const warnings = [];
  if (/^\s*namespaces\s*=\s*\[\s*\]/m.test(settings))
    warnings.push(
      'it cannot start on NFS while /etc/libvirt/qemu.conf has "namespaces = []". Remove that line on every host',
    );
  if (hasLocks && isInContainer && /recover_lost_locks:N$/m.test(settings))
    warnings.push(
      `if the NFS server forgets its locks during an outage, its disks fail until it is restarted, because a container cannot renew them. ${LOST_LOCKS_REMEDY}`,
    );
  if (hasLocks && /nfs4_unique_id:./.test(settings))
    warnings.push(
      "the module option nfs.nfs4_unique_id makes a failover wait until the server drops the dead host's locks. Remove it on every host",
    );
  return warnings;
}
