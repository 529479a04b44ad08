/** Tries the secrets on a copy of a host's disk, as somebody would who has found that disk. */
import { X509Certificate } from "node:crypto";
import { expect } from "vitest";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import { VIP } from "../../src/index.ts";
import { waitUntil } from "../../src/processes.ts";

const COPY = "/root/copy";
const SESSION = "http://127.0.0.1:7405/api/v1/session";
const POLL = { timeout: 60_000, interval: 300 };

/** A nats-server introduces itself to a route whose certificate it accepts, and otherwise closes the connection. */
const ROUTE_CLIENT = `const pem = require("node:fs").readFileSync(process.argv[2]);
let text = "";
const socket = require("node:tls").connect({ host: process.argv[1], port: 5407, cert: pem, key: pem, rejectUnauthorized: false });
socket.on("data", (data) => { text += data; socket.destroy(); }).on("error", () => {});
socket.on("close", () => console.log(text.startsWith("INFO")));`;

export class OldSecrets {
  readonly #host: DebianHost;

  private constructor(host: DebianHost) {
    this.#host = host;
  }

  /** Logs in at a running node, and copies its keys and state. */
  static async copyFrom(host: DebianHost): Promise<OldSecrets> {
    await host.run(`set -e; rm -rf ${COPY}; mkdir ${COPY}; cd ${COPY}
      cp -a /etc/quorate keys; cp -a /var/lib/quorate state
      cat keys/cluster.crt keys/cluster.key > common.pem
      cp common.pem identity.pem; find /run/quorate -name identity.pem -exec cp {} . \\;
      secret=$(quorate console | sed -n 's/.*#login=//p')
      curl -fsS -D - -o /dev/null -H 'Origin: http://127.0.0.1:7405' --json "{\\"secret\\":\\"$secret\\"}" ${SESSION} |
        sed -n 's/^set-cookie: \\([^;]*\\).*/\\1/p' > cookie`);
    return new OldSecrets(host);
  }

  /** Returns what the secrets open at `member`. */
  async openAt(member: DebianHost): Promise<string[]> {
    const route = (file: string) =>
      this.#host.run(`/usr/lib/quorate/node -e '${ROUTE_CLIENT}' ${member.address} ${COPY}/${file}`);
    const cookie = await this.#host.run(`cat ${COPY}/cookie`);
    const certificate = new X509Certificate(await this.#host.run(`cat ${COPY}/keys/cluster.crt`));
    const trusted = (await member.run("cat /etc/quorate/ca.crt")).split(/(?=-----BEGIN)/);
    const opens = {
      route: ((await route("identity.pem")) + (await route("common.pem"))).includes("true"),
      login: (await member.run(`curl -fsS -H 'Cookie: ${cookie.trim()}' ${SESSION}`)).includes('"operator"'),
      certificate: trusted.some((pem) => certificate.verify(new X509Certificate(pem).publicKey)),
    };
    return Object.entries(opens).flatMap(([what, isOpen]) => (isOpen ? [what] : []));
  }

  /** Runs the node from the copy until `member` has refused its heartbeats, and wipes it again. */
  async expectHeartbeatsRefusedBy(member: DebianHost): Promise<void> {
    const refused = async () =>
      Number(
        await member.run(
          `curl -fsS 127.0.0.1:7401/metrics | awk '/refused_/ { n += $2 } END { print n + 0 }'`,
        ),
      );
    const before = await refused();
    await this.#host.run(
      `cp -a ${COPY}/keys /etc/quorate; cp -a ${COPY}/state /var/lib/quorate; systemctl start quorate`,
    );
    if (!(await waitUntil(async () => (await refused()) > before + 2, POLL.timeout, POLL.interval)))
      throw new Error(`${member.name} has refused no heartbeat`);
    await this.#host.run("systemctl stop quorate; rm -r /etc/quorate /var/lib/quorate");
  }
}

/** Serves the console on the cluster address, which it is not by default beside a managed service. */
export async function openConsole(host: DebianHost): Promise<void> {
  await host.run(`set -e; quorate config show > ~/console.conf
    printf 'console {\\n\\tport: 7443\\n}\\n' >> ~/console.conf; quorate config apply ~/console.conf`);
}

/** Waits until the manual's `curl --cacert` on this host accepts the console. */
export async function expectConsoleTrustedBy(host: DebianHost): Promise<void> {
  const curl = `curl -sS -m 5 -o /dev/null --cacert /etc/quorate/ca.crt https://${VIP}:7443/api/v1/session`;
  await expect.poll(() => host.try(curl), POLL).toMatchObject({ code: 0 });
}
