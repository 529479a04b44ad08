/** Writes the configuration file of one DRBD resource. */
import { createHash } from "node:crypto";
import { isIPv6 } from "node:net";
import { type Replication, REPLICATION_PORTS } from "@quorate/contracts";
import { vmUser } from "../../definition/vm-number.ts";

export const RESOURCE_PREFIX = "quorate-";
export const DISKS_MAXIMUM = 32;
/** Far above the minor numbers that people choose. */
const FIRST_MINOR = 100_000;
/** A peer that answers but does not write is dropped after this many tenths of a second, rounded up to whole send timeouts. */
const WRITE_TIMEOUT_TENTHS = 315;
/** DRBD has dropped such a peer by then at any token: a send timeout is at most 10 s, and a kernel timer may be late by an eighth. */
export const WRITE_TIMEOUT_MAXIMUM_SECONDS = Math.ceil((WRITE_TIMEOUT_TENTHS / 10 + 10) * 1.125);
/** As many extents of 4 MiB as the metadata has room for. A write to another one first waits for two flushes. */
const ACTIVITY_LOG = "al-extents 6433;";

export interface ResourceSettings {
  readonly hostname: string;
  readonly tokenMs: number;
  /** DRBD's controller stays below this, and slows down further when the link or the disks queue requests. */
  readonly resyncMibPerS: number;
  readonly ownAddress: string;
  /** Null while there is no second copy. */
  readonly peerAddress: string | null;
  /** The resource's directories. */
  readonly run: string;
  readonly state: string;
}

/** The port is unique in the cluster, so the minor numbers are too. */
export function firstMinorOf({ port }: Replication): number {
  return FIRST_MINOR + (port - REPLICATION_PORTS.first) * DISKS_MAXIMUM;
}

export function resourceFile(record: Replication, settings: ResourceSettings): string {
  const { hostname, tokenMs, resyncMibPerS, ownAddress, peerAddress, run, state } = settings;
  const volumes = record.disks.map(
    (_, volume) =>
      `  volume ${volume} { device minor ${firstMinorOf(record) + volume}; disk "${run}/${volume}.disk"; meta-disk "${run}/${volume}.mapped"; }`,
  );
  const [name, user] = [RESOURCE_PREFIX + record.id, vmUser(record.vmNumber)];
  // The kernel waits for a handler, and a disconnect waits for the kernel, so the handler leaves that in the background.
  const killVm = `setpriv --reuid ${user} --regid ${user} --clear-groups sh -c 'kill -KILL -1'`;
  return `global { usage-count no; }
resource ${name} {
  net {
    protocol C;
    cram-hmac-alg sha256; shared-secret "${secretOfPair(record)}";
    ${timeouts(tokenMs)}
    max-buffers ${buffersFor(resyncMibPerS)};
  }
  disk {
    fencing resource-and-stonith; on-io-error detach;
    ${ACTIVITY_LOG}
    ${resyncRate(resyncMibPerS * 1024)}
  }
  options { on-no-data-accessible suspend-io; }
  handlers {
    fence-peer "test -e '${state}/alone' && exit 7; exit 1";
    pri-on-incon-degr "${killVm}; drbdadm --config-file '${run}/drbd.conf' disconnect --force ${name} >/dev/null 2>&1 &";
    before-resync-target "rm -f '${run}/stamp'";
  }
${volumes.join("\n")}
  on "${hostname}" { address ${endpoint(ownAddress, record.port)}; }
  on ${RESOURCE_PREFIX}peer { address ${endpoint(peerAddress ?? (isIPv6(ownAddress) ? "::1" : "127.0.0.1"), record.port)}; }
}
`;
}

/**
 * A silent peer is pinged after a second, DRBD's shortest interval, and then has a token to answer.
 *
 * A send that is blocked for `timeout` pings again, which restarts the ping's timeout. So `timeout` must be the longer of
 * the two, by more than the eighth that a kernel timer may be late. The connection closes only when the blocked send ends,
 * which can take three times `timeout`. The limit of 8 s keeps that within the write timeout.
 */
function timeouts(tokenMs: number): string {
  const pingTenths = clamp(Math.round(tokenMs / 100), 5, 80);
  const sendTenths = Math.ceil(pingTenths * 1.25);
  const sends = Math.ceil(WRITE_TIMEOUT_TENTHS / sendTenths);
  return `ping-int 1; connect-int 1; ping-timeout ${pingTenths}; timeout ${sendTenths}; ko-count ${sends};`;
}

/**
 * A resync begins at the limit, and slows down only when the link or the disks queue more than 50 ms of its data. With a
 * `c-min-rate`, the source would also pause for 100 ms whenever the guest has used its disk.
 */
function resyncRate(kibPerS: number): string {
  const queuedKib = Math.floor(kibPerS / 20) + 512;
  return `resync-rate ${kibPerS}k; c-max-rate ${kibPerS}k; c-min-rate 0; c-fill-target ${queuedKib}k;`;
}

/** A resync requests at most half of these pages of 4 KiB every 100 ms. The result allows twice the bandwidth. */
function buffersFor(mibPerS: number): number {
  return clamp(Math.ceil((mibPerS * 256 * 4) / 10), 2048, 131_072);
}

/** A copy that was replaced cannot connect any more, even if its host has not learnt that yet. */
export function secretOfPair({ secret, copies }: Replication): string {
  const pair = copies.map(({ id }) => id).sort();
  return createHash("sha256")
    .update([secret, ...pair].join(" "))
    .digest("base64url");
}

function endpoint(address: string, port: number): string {
  return isIPv6(address) ? `ipv6 [${address}]:${port}` : `ipv4 ${address}:${port}`;
}

function clamp(value: number, least: number, most: number): number {
  return Math.min(most, Math.max(least, value));
}
