/**
 * Agrees on the IPsec key for each direction between two hosts (ADR 110). The sender asks. Each key comes from a new X25519
 * exchange and exists only in the two kernels, so none is ever installed twice, and no stored secret reveals one.
 */
import {
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  hkdfSync,
  type KeyObject,
  randomInt,
} from "node:crypto";
import type { KeyAnswer, KeyRequest } from "@quorate/contracts";
import type { Drbd, IpsecKey, IpsecState } from "@quorate/host";

/** AES-256, and the salt of RFC 4106. */
const SECRET_BYTES = 36;

export type Direction = Pick<IpsecKey, "source" | "destination">;

export function keysOf({ keys }: IpsecState, { source, destination }: Direction): IpsecKey[] {
  return keys.filter((key) => key.source === source && key.destination === destination);
}

/** The sender's part. `install` must be called at most once. */
export function requestKey(ipsec: Drbd["ipsec"], state: IpsecState, direction: Direction, isDue: boolean) {
  const { privateKey, publicKey } = newPair();
  const request: KeyRequest = { inUse: keysOf(state, direction)[0]?.spi ?? null, isDue, publicKey };
  const install = async ({ spi, publicKey: other }: KeyAnswer) => {
    const key = { ...direction, spi };
    await ipsec.addKey(key, secretOf(key, privateKey, other), keysOf(await ipsec.read(), direction));
  };
  return { request, install };
}

/** The receiver's part. The key in use stays until the sender names its successor, so that no packet is lost. */
export async function answerKey(
  ipsec: Drbd["ipsec"],
  state: IpsecState,
  direction: Direction,
  { inUse, isDue, publicKey: other }: KeyRequest,
): Promise<KeyAnswer | undefined> {
  const held = keysOf(state, direction);
  await ipsec.deleteKeys(held.filter(({ spi }) => spi !== inUse));
  if (!isDue && held.some(({ spi }) => spi === inUse)) return undefined;
  const { privateKey, publicKey } = newPair();
  // The numbers below 256 are reserved.
  const key = { ...direction, spi: randomInt(256, 2 ** 32) };
  await ipsec.addKey(key, secretOf(key, privateKey, other));
  return { spi: key.spi, publicKey };
}

function newPair(): { privateKey: KeyObject; publicKey: string } {
  const { privateKey, publicKey } = generateKeyPairSync("x25519");
  return { privateKey, publicKey: publicKey.export({ format: "jwk" }).x ?? "" };
}

function secretOf({ source, destination, spi }: IpsecKey, privateKey: KeyObject, other: string): Buffer {
  const publicKey = createPublicKey({ format: "jwk", key: { kty: "OKP", crv: "X25519", x: other } });
  const purpose = `quorate replication ${source} ${destination} ${spi}`;
  return Buffer.from(hkdfSync("sha256", diffieHellman({ privateKey, publicKey }), "", purpose, SECRET_BYTES));
}
