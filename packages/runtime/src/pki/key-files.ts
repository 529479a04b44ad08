/** The files in the keys directory. `quorate init` writes them, and they are the same on all nodes. */
export const KEY_FILES = {
  authkey: "authkey",
  certificate: "cluster.crt",
  key: "cluster.key",
  ca: "ca.crt",
  routePassword: "route-password",
} as const;
