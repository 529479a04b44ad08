/** What root hands to membership, which can read neither the keys directory nor the services' bus password (ADR 99). */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { membershipLogin, readBusCredentials } from "../bus/credentials.ts";
import { certificateExpiry } from "../pki/bus-identity.ts";
import { usableHostKeys } from "../pki/host-key.ts";
import { readRunFile, writeRunFileSync } from "../storage/run-file.ts";
import { readNodeFile, userDirectory } from "./node-file.ts";

const KEYS_FILE = "keys.json";

const MembershipKeysSchema = z.object({
  own: z.array(z.object({ name: z.string(), sinceMs: z.number(), pem: z.string() })),
  /** When the certificate for the host's own key expires. */
  until: z.string().nullable(),
});

/** It is idempotent. Throws QuorateError. */
export function writeMembershipFiles(runDir: string): void {
  const { keysDir, nodeId, users } = readNodeFile(runDir);
  const directory = userDirectory(runDir, "membership");
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const service = readBusCredentials(runDir);
  // Where all processes run as root, a login of its own would protect nothing.
  const login = users === undefined ? service : { ...service, ...membershipLogin(service.password) };
  writeRunFileSync(join(directory, "bus.json"), login, 0o644);
  const keys = { own: usableHostKeys(keysDir, nodeId), until: certificateExpiry(runDir) };
  writeRunFileSync(join(directory, KEYS_FILE), keys, 0o644);
}

/** Returns null if the file is missing or damaged. */
export function readMembershipKeys(runDir: string): z.infer<typeof MembershipKeysSchema> | null {
  try {
    return readRunFile(join(userDirectory(runDir, "membership"), KEYS_FILE), MembershipKeysSchema);
  } catch {
    return null;
  }
}
