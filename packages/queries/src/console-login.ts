/** The console's addresses and sessions. */
import { type ClusterConfig, CONSOLE_ROLES } from "@quorate/contracts";
import { z } from "zod";

export const SessionSchema = z.object({
  /** Who logged in, for the journal. */
  by: z.string(),
  role: z.enum(CONSOLE_ROLES),
  /** The fingerprint of the access token that opened the session. The session ends when that token is revoked or expires. */
  token: z.string().nullable(),
  untilMs: z.number(),
});
export type Session = z.infer<typeof SessionSchema>;

/** Returns the console's URLs on the cluster addresses, which always lead to the current master. */
export function consoleAddresses({ console, clusterIps }: ClusterConfig): string[] {
  const port = console?.port ?? 0;
  if (port === 0) return [];
  return clusterIps.map(
    ({ address, family }) => `https://${family === 6 ? `[${address}]` : address}:${port}/`,
  );
}
