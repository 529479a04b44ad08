/** What stays in when keys are missing. Encrypted traffic needs a kernel with ESP, and is tested in packages/lab. */
import type { EncryptionStage } from "@quorate/contracts";
import { expect, it, onTestFinished } from "vitest";
import { Ipsec, stageOfPort } from "../../src/storage/replicated/ipsec.ts";
import { VethPair } from "../namespaces.ts";

const PORT = 17_400;

it.each([
  ["192.0.2.1", "192.0.2.2", "/24"],
  ["2001:db8::1", "2001:db8::2", "/64 nodad"],
])(
  "from %s nothing leaves in clear, whether the firewall or the policies are flushed",
  async (ownAddress, peerAddress, rest) => {
    const pair = new VethPair();
    onTestFinished(() => pair.remove());
    pair.inHost("sh", "-c", `ip address add ${ownAddress}${rest} dev ${pair.device}`);
    pair.inPeer("sh", "-c", `ip address add ${peerAddress}${rest} dev ${pair.device}`);
    expect(pair.peerGetsAnswer(ownAddress)).toBe(true);
    pair.inPeer(
      "nft",
      `add table inet t; add chain inet t c { type filter hook input priority 0; }; add rule inet t c meta l4proto tcp counter`,
    );
    const arrived = () => Number(/packets (\d+)/.exec(pair.inPeer("nft", "list ruleset"))?.[1]);
    /** Tries a connection to the peer's port, and answers one to its own. */
    const leaks = () => {
      const before = arrived();
      const knock = (address: string) => [
        "sh",
        "-c",
        `timeout 0.3 bash -c ': </dev/tcp/${address}/${PORT}' 2>&1 || true`,
      ];
      pair.inHost(...knock(peerAddress));
      pair.inPeer(...knock(ownAddress));
      return arrived() - before;
    };
    const ipsec = new Ipsec(pair.context);
    const set = async (stage: EncryptionStage) => {
      await ipsec.setStages(await ipsec.read(), [{ ownAddress, peerAddress, port: PORT, stage }]);
      expect(stageOfPort(await ipsec.read(), PORT)).toBe(stage);
    };
    expect(leaks()).toBe(2);
    await set("sending");
    expect(leaks()).toBe(0);
    for (const flush of [
      "nft flush ruleset",
      "ip xfrm policy flush",
      "nft flush table inet quorate_replication",
      "ip xfrm policy flush",
    ]) {
      await set("required");
      pair.inHost(...flush.split(" "));
      expect(leaks(), flush).toBe(0);
    }
    await set("clear");
    expect(leaks()).toBe(2);
    expect(pair.inHost("nft", "list ruleset")).toBe("");
  },
);

it("an error does not repeat a key", async () => {
  const refusing = new Ipsec({ nowUs: () => 0, commandPrefix: ["sh", "-c", "cat >&2; exit 1", "ip"] });
  const added = refusing.addKey(
    { source: "192.0.2.1", destination: "192.0.2.2", spi: 256 },
    Buffer.alloc(36, 0xab),
  );
  await expect(added).rejects.toThrow(/gcm\(aes\)\) KEY 128/);
});
