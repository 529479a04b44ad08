import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { describe, expect, it } from "vitest";

const PREINST = join(import.meta.dirname, "../maintainer-scripts/preinst");

interface Host {
  /** The file VERSION of the installed package. Null stands for a package without one. */
  installed?: string | null;
  isActive?: boolean;
  /** The ExecStart of a unit in /etc. */
  unit?: string;
  /** What the node's health ports answer, by port and path. */
  answers?: Record<string, unknown>;
  /** The field `others` of `quorate status --json`. */
  others?: object[];
}

/** A host in namespaces of its own, with a stand-in for systemd and for the node. Whatever the script writes there is printed. */
const HOST = `ip link set lo up; mount -t tmpfs none /run; mkdir -p /run/systemd/system /run/bin
for directory in /etc /usr/lib; do
  mkdir -p /run/upper$directory /run/work$directory
  mount -t overlay overlay -o lowerdir=$directory,upperdir=/run/upper$directory,workdir=/run/work$directory $directory
done
rm -rf /usr/lib/quorate /etc/systemd/system/quorate.service; mkdir -p /etc/systemd/system
if [ -n "\${INSTALLED+set}" ]; then mkdir /usr/lib/quorate; ln -s "$NODE" /usr/lib/quorate/node; fi
[ -z "$INSTALLED" ] || echo "$INSTALLED" > /usr/lib/quorate/VERSION
[ -z "$UNIT" ] || echo "ExecStart=$UNIT" > /etc/systemd/system/quorate.service
echo '[ "$IS_ACTIVE" = true ]' > /run/bin/systemctl; echo 'echo "$STATUS"' > /run/bin/quorate
sed -i '1i #!/bin/sh' /run/bin/*; chmod +x /run/bin/*; PATH=/run/bin:$PATH
find /run /etc/systemd /usr/lib/quorate > /run/bin/before 2>&1 || true
status=0; "$NODE" -e "$SERVER" "$0" "$1" || status=$?
find /run /etc/systemd /usr/lib/quorate 2>&1 | diff /run/bin/before - || true
exit $status`;

/** Serves the answers while it runs the script. */
const SERVER = `const answers = JSON.parse(process.env.ANSWERS);
for (const port of new Set(Object.keys(answers).map((each) => parseInt(each)))) {
  require("node:http").createServer(({ url }, reply) => {
    reply.statusCode = port + url in answers ? 200 : 404;
    reply.end(JSON.stringify(answers[port + url]));
  }).listen(port, "127.0.0.1");
}
require("node:child_process").spawn("sh", process.argv.slice(1), { stdio: "inherit" }).on("exit", process.exit);`;

function runPreinst(argument: string, { installed, isActive = true, unit, answers = {}, others }: Host) {
  const env = {
    ...{ PATH: process.env["PATH"], NODE: process.execPath, SERVER, ANSWERS: JSON.stringify(answers) },
    ...{ INSTALLED: installed === null ? "" : installed, IS_ACTIVE: String(isActive), UNIT: unit },
    STATUS: JSON.stringify({ others }),
  };
  const args = ["--net", "--mount", "sh", "-ec", HOST, PREINST, argument];
  const { status, stdout, stderr } = spawnSync("unshare", args, { env, encoding: "utf8" });
  return { status, changes: stdout, stderr };
}

const CURRENT = "1.1.0+20270108.165729.ga7e66e5a";
const withPeer = (version: string | null, others: object[] = []): Host => ({
  installed: CURRENT,
  answers: {
    "7401/version": { service: "membership", version: CURRENT },
    "7405/api/v1/versions": [
      { node: 2, version: CURRENT },
      { node: 4, version },
    ],
  },
  others,
});

describe("the package refuses, changes nothing and names the step", () => {
  it.each<[string, string, Host]>([
    ["this host runs version 1.0.0+1", "upgrade", { installed: "1.0.0+1" }],
    ["this host runs version 0.1.0", "upgrade", { installed: null }],
    [
      "this host's quorate.service starts version 0.1.0 from /opt/quorate",
      "install",
      { unit: "/opt/quorate/packages/cli/bin/quorate node run", isActive: false },
    ],
    [
      "this host's failover-actuator still runs version 1.0.0",
      "upgrade",
      { installed: CURRENT, answers: { "7403/version": { service: "failover-actuator", version: "1.0.0" } } },
    ],
    ["node 4 runs version 1.0.0+1", "upgrade", withPeer("1.0.0+1")],
    ["node 4 runs version 0.1.0", "upgrade", withPeer(null, [{ node: 4, answers: false, problems: [] }])],
  ])("because %s", (cause, argument, host) => {
    const line = `E: This version of Quorate is not installed, because ${cause}. Upgrade all hosts to 1.1.0 first.\n`;
    expect(runPreinst(argument, host)).toEqual({ status: 1, changes: "", stderr: line });
  });

  it("as an RPM, in a line that looks like an error of dnf", () => {
    const stderr = expect.stringMatching(/^Error: .* 1\.1\.0 first/);
    expect(runPreinst("2", { installed: "1.0.0" })).toEqual({ status: 1, changes: "", stderr });
  });
});

it.each<[string, string, Host]>([
  ["on a new host", "1", { isActive: false }],
  ["over an older version that is stopped", "upgrade", { installed: "1.0.0", isActive: false }],
  ["in a cluster of 1.1.0", "upgrade", withPeer(CURRENT)],
  ["beside a much later version", "upgrade", withPeer("10.0.0")],
  ["while a host is down", "upgrade", withPeer(null, [{ node: 4, answers: false, problems: [{}] }])],
  ["over a node that does not answer", "upgrade", { installed: CURRENT }],
  ["again after a failed upgrade", "abort-upgrade", { installed: "1.0.0" }],
])("the package is installed %s", (_, argument, host) => {
  expect(runPreinst(argument, host)).toEqual({ status: 0, changes: "", stderr: "" });
});
