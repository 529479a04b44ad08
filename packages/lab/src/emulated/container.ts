/** Moves an emulated host's node from systemd into a container and back, by the files in deploy/compose. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { readSteps } from "../debian/manual.ts";
import type { EmulatedHost } from "./emulated-host.ts";
import type { StorageBed } from "./storage-bed.ts";

/**
 * The image has no programs, and gets the host's /usr instead, because importing the real one takes many minutes under
 * emulation. The container tests run the real one. It lacks the link /sbin, because Docker mounts its init there.
 */
const IMAGE = `tar --create --directory=/ --exclude=etc/quorate bin lib lib64 etc --no-recursion tmp run var var/run |
  docker import --change 'ENV QUORATE_IN_CONTAINER=1' --change 'ENTRYPOINT ["/usr/bin/quorate"]' - quorate`;
const PROGRAMS = "volumes: ['/usr:/usr:ro']";
const OVERRIDE = `services: { node: { ${PROGRAMS}, healthcheck: { interval: 24h } }, gate-monitor: { ${PROGRAMS} } }`;

export async function moveIntoContainer(
  bed: StorageBed,
  host: EmulatedHost,
  rights: "nfs" | "replication",
): Promise<void> {
  const steps = readSteps(readFileSync(join(bed.root, "deploy/compose/README.md"), "utf8"));
  for (const { procedure, text } of steps) if (procedure === "bridges") await host.run(text);
  await host.run(`systemctl start docker\n${IMAGE}`);
  await host.run(`cd /root
cp quorate/deploy/compose/compose.yaml quorate/deploy/compose/compose.${rights}.yaml .
echo "${OVERRIDE}" > compose.override.yaml
printf '%s\\n' QUORATE_NODE_ID=${host.id} QUORATE_REAL_TIME=no COMPOSE_FILE=compose.yaml:compose.${rights}.yaml:compose.override.yaml > .env
systemctl stop quorate
docker-compose up -d`);
}

export async function moveOutOfContainer(host: EmulatedHost): Promise<void> {
  await host.run(
    "cd /root; docker-compose down; systemctl stop docker.socket docker containerd; systemctl start quorate",
  );
}
