/** Stands in for the kernel's IPsec. packages/lab runs the same code on the real one. */
import type { Drbd, IpsecKey, IpsecState } from "@quorate/host";

export class MemoryIpsec {
  keys: (IpsecKey & { secret: string })[] = [];
  policies: IpsecState["policies"] = [];

  readonly driver: Drbd["ipsec"] = {
    read: async () => ({ keys: this.keys, policies: this.policies }),
    addKey: async (key, secret, replaces = []) => {
      await this.driver.deleteKeys(replaces);
      this.keys = [...this.keys, { ...key, secret: secret.toString("hex") }];
    },
    deleteKeys: async (keys) => {
      this.keys = this.keys.filter(({ spi }) => !keys.some((key) => key.spi === spi));
    },
    setStages: async (_now, links) => {
      for (const { port, stage } of links) {
        const directions = { clear: [], sending: ["out"], required: ["out", "in"] } as const;
        this.policies = [
          ...this.policies.filter((policy) => policy.port !== port),
          ...directions[stage].map((direction) => ({
            direction,
            port,
            side: "sport" as const,
            source: null,
            destination: null,
          })),
        ];
      }
    },
  };
}
