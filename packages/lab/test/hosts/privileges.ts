/** Checks what SECURITY.md says about the users of a host's processes. */
import { expect } from "vitest";
import type { DebianHost } from "../../src/debian/debian-host.ts";

/**
 * Prints the user, capabilities and program of each process of Quorate's unit that has a listening, raw or packet socket
 * outside loopback.
 */
const EXPOSED = String.raw`ss -Hlntuwp0 | awk '$5 !~ /^(127\.|\[::1\])/' | grep -o 'pid=[0-9]*' | cut -d= -f2 | sort -u | while read -r pid; do
  grep -qs quorate.service /proc/$pid/cgroup || continue
  echo $(ps -o user:32= -p $pid) $(awk '/^(CapPrm|NoNewPrivs)/ { print ($2 ~ /^0+$/ ? "no" : "yes") }' /proc/$pid/status) \
    $(tr '\0' ' ' < /proc/$pid/cmdline | grep -oE 'nats-server|[a-z-]+/dist/[a-z-]+|^[a-z/-]+' | tail -n 1)
done 2> /dev/null`;

/** None of these holds a secret, or is locked with flock. */
const PUBLIC_FILES = [
  /^read \/etc\/quorate\/(?:node\.env|\w+\.crt|ssh-names)$/,
  /^read \/run\/quorate\/(?:node\.json|real-time\.json|relocated|service\.lock|pids\/.*)$/,
  /^read \/run\/quorate-self-test$/,
];

/** `during` must live-migrate a VM to the host, which must be the master and serve the console. */
export async function checkExposedProcesses(host: DebianHost, during: () => Promise<unknown>): Promise<void> {
  const watched = host.run(`until [ -e /tmp/watched ]; do ${EXPOSED}; sleep 0.1; done | sort -u`, {
    timeoutMs: 300_000,
  });
  try {
    await during();
  } finally {
    await host.run("touch /tmp/watched");
  }
  // A process may end between two commands of the script.
  const lines = (await watched).split("\n").filter((line) => line.split(" ").length === 4);
  // The columns are the user, whether it has capabilities, whether it can gain none, and the program.
  expect(lines).toEqual([
    "quorate-bus no yes nats-server",
    "quorate-console no yes journal/dist/console-listener",
    "quorate-membership no yes membership/dist/main",
    "quorate-relay no yes failover-actuator/dist/migration-relay",
    "root yes no quorate-announcer",
  ]);
}

export async function checkFileAccess(host: DebianHost): Promise<void> {
  const accessOf = async (user: string) => {
    // Root lists the files, because a user may be able to open one in a directory that it cannot list.
    const script = `find /etc/quorate /var/lib/quorate /run/quorate* -print0 |
      setpriv --reuid=${user} --regid=$(id -g ${user}) --clear-groups sh -c 'xargs -0 -I{} find {} -maxdepth 0 \\
        \\( ! -type l -writable -printf "write %p\\n" -o -type f -readable -printf "read %p\\n" \\) 2> /dev/null; true'`;
    return (await host.run(script)).trim().split("\n").sort();
  };
  const everybody = await accessOf("nobody");
  expect(everybody.filter((line) => !PUBLIC_FILES.some((pattern) => pattern.test(line)))).toEqual([]);
  const own = async (user: string) => (await accessOf(user)).filter((line) => !everybody.includes(line));
  expect(await own("quorate-bus")).toEqual(
    ["authorities.crt", "identity.pem", "nats-server.conf"].map((name) => `read /run/quorate/bus/${name}`),
  );
  expect(await own("quorate-membership")).toEqual([
    "read /run/quorate/membership/bus.json",
    "read /run/quorate/membership/keys.json",
    "write /run/quorate/membership/journal.sock",
  ]);
  expect(await own("quorate-console")).toEqual(["write /run/quorate/console/api.sock"]);
  expect(await own("quorate-relay")).toEqual([]);
  expect(JSON.parse(await host.run("cat /run/quorate/membership/bus.json"))).toMatchObject({
    user: "membership",
  });
}
