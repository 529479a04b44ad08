/** Runs the product as a container on three hosts with Debian's Docker, following deploy/compose/README.md. */
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { z } from "zod";
import { waitUntil } from "../../src/processes.ts";
import { question } from "../../src/cluster/query.ts";
import { Boards } from "../support/fake-bmcs.ts";
import { CONTAINER, ContainerCluster, HAS_GUESTS } from "./container-cluster.ts";
import { IpmiBoards } from "../support/ipmi-bmcs.ts";
import { ROOT } from "../stand-in-plan.ts";

/** The timeout only catches hangs. It includes building the image. */
const TEST_LIMIT_MS = 400_000;
/** The timeout for waits, which allows for a busy computer. */
const LIMIT_MS = 60_000;
const POLL_MS = 250;
const CRASH = "kill -9 $(cat /run/docker.pid); ";
const DegradedSchema = z.object({ degraded: z.array(z.looseObject({ code: z.string() })) });
const FilteredSchema = z.object({ facts: z.object({ chain: z.string(), remedy: z.string() }) });

let cluster: ContainerCluster;

beforeAll(async () => {
  cluster = await ContainerCluster.start();
}, TEST_LIMIT_MS);

afterAll(async () => {
  await cluster.stop();
});

beforeEach(({ onTestFailed }) => {
  onTestFailed(async () => {
    process.stderr.write(`${await cluster.describe()}\n`);
  });
});

async function until(isSo: () => Promise<boolean>): Promise<void> {
  expect(await waitUntil(isSo, LIMIT_MS, POLL_MS), String(isSo)).toBe(true);
}

/** Starts observing. The returned function reports which hosts held the address, and for how long two did at once. */
function watch() {
  const observed = cluster.observer.observe();
  return () => {
    const { dualMs, holders, silence } = observed.report();
    observed.close();
    process.stdout.write(`service away for ${Math.round(silence.http.longestMs)} ms\n`);
    return { dualMs, holders: [...new Set(holders.map(({ host }) => host))] };
  };
}

/**
 * Starts observing the VM. The returned function asserts what has happened to it, and does nothing on a computer that
 * cannot run guests.
 */
async function watchVm(): Promise<(fate: "ran on" | "was started again") => Promise<void>> {
  if (!HAS_GUESTS) return async () => {};
  const window = cluster.watchVms();
  const before = await cluster.answer();
  return async (fate) => {
    const after = await cluster.answer(fate === "ran on" ? undefined : before.run);
    expect(after.run === before.run ? "ran on" : "was started again").toBe(fate);
    expect(after.number).toBeGreaterThan(before.number);
    expect(window.verdict()).toEqual({ doubleStarts: [], lostWrites: 0 });
    window.close();
  };
}

describe("deploy/compose on three hosts", { timeout: TEST_LIMIT_MS }, () => {
  it("builds the image from a small build context", async () => {
    const output = await cluster.build();
    // The pattern matches the output of both the classic builder and BuildKit.
    const sizes = /(?:build context to Docker daemon|transferring context:) +([\d.]+)([kMG]?B)/g;
    const sent = [...output.matchAll(sizes)];
    const [, size = "", unit = ""] = sent.at(-1) ?? [];
    expect({ size: Number(size) < 60, unit }, size).toEqual({ size: true, unit: "MB" });
    const [first = 0] = cluster.ids;
    const image = await cluster.host(first).run("docker image inspect --format '{{.Size}}' quorate");
    process.stdout.write(`context of ${size} MB, image of ${Math.round(Number(image) / 1e6)} MB\n`);
  });

  it("has an SBOM and notices for the programs in the image", async () => {
    const [first = 0] = cluster.ids;
    const inImage = (command: string) =>
      cluster.host(first).run(`docker run --rm --network none --entrypoint sh quorate -c '${command}'`);
    const sbom = await inImage("cat /usr/share/doc/quorate/sbom.cdx.json");
    for (const program of ["node", "bin/nats-server"])
      expect(sbom).toContain((await inImage(`sha256sum /opt/quorate/${program}`)).slice(0, 64));
    const headings = await inImage("grep ^==== /usr/share/doc/quorate/copyright");
    for (const name of ["nodejs", "fastify", "@novnc/novnc", "nats-server", "golang.org/x/crypto"])
      expect(headings).toContain(`==== ${name} `);
  });

  it("starts without libvirt, with the address, the managed service and all five services ready", async () => {
    await cluster.follow("bridges");
    await cluster.follow("start");
    const { master } = await cluster.converged();
    expect(await cluster.serves([master])).toBe(master);
    for (const id of cluster.ids) {
      // A service opens its port only after it has joined in the cluster's work.
      await expect.poll(() => cluster.ready(id)).toEqual([200, 200, 200, 200, 200]);
      expect(await cluster.inNode(id, "node /opt/quorate/healthy.mjs")).toBe("all five are ready\n");
    }
  });

  it("refuses a second container for a node, and the first keeps running", async () => {
    const before = await cluster.converged();
    const [host, second] = [cluster.host(before.master), "docker compose --project-name second"];
    await host.run(`${second} up -d`);
    await until(async () => (await host.run(`${second} logs 2>&1`)).includes("runs this node already"));
    await host.run(`${second} down`);
    expect(await cluster.converged()).toEqual(before);
  });

  it.runIf(HAS_GUESTS)("defines one VM and adopts a running one while a host has no libvirt", async () => {
    const [first = 0, second = 0, third = 0] = cluster.ids;
    await Promise.all([first, second].map((id) => cluster.bed.startLibvirt(id)));
    await cluster.startVm(first);
    const expectVm = await watchVm();
    await cluster.follow("machines");
    await expectVm("ran on");
    // The tests that follow are about failovers, so the VM does not wait for a lost host.
    await cluster.inNode(first, "quorate vm policy vm1 --relocate-after 0");
    await cluster.bed.startLibvirt(third);
    await cluster.defineLocalVm(first);
    const runs = async () => (await cluster.machines(first)).join() === "local";
    await until(runs);
  });

  it.runIf(HAS_GUESTS)(
    "reports a host where Docker's rules drop bridged traffic, with a remedy that works",
    async () => {
      const id = await cluster.owner();
      const problem = async () =>
        (await cluster.status(id))?.degraded.find(({ code }) => code === "BRIDGE_FILTERED");
      expect(await problem()).toBeUndefined();
      const expectVm = await watchVm();
      await cluster
        .host(id)
        .run("rm /etc/sysctl.d/bridged-vms.conf; sysctl net.bridge.bridge-nf-call-iptables=1");
      await until(async () => (await problem()) !== undefined);
      const { degraded } = DegradedSchema.parse(
        JSON.parse(await cluster.host(id).run(question("status").join(" "))),
      );
      const { facts } = FilteredSchema.parse(degraded.find(({ code }) => code === "BRIDGE_FILTERED"));
      expect(facts.chain).toBe("ip filter FORWARD");
      await cluster.host(id).run(facts.remedy.slice(facts.remedy.indexOf(": ") + 2));
      await until(async () => (await problem()) === undefined);
      await expectVm("ran on");
    },
  );

  it.runIf(HAS_GUESTS)("suspends a VM without a quorum, and resumes it with one", async () => {
    const id = await cluster.owner();
    const expectVm = await watchVm();
    await cluster.isolate(cluster.ids);
    await until(async () => (await cluster.host(id).run("virsh domstate vm1")).includes("paused"));
    // The VM's host must be part of the first quorum. The other two hosts would rightly restart the VM.
    await cluster.isolate(cluster.ids.filter((other) => other !== id).slice(1));
    await expectVm("ran on");
    await cluster.isolate([]);
    await cluster.converged();
  });

  it("fails over when the master's container is killed, and notifies a client outside the containers", async () => {
    const { master, slaves, term } = await cluster.converged();
    const [peer = 0] = slaves;
    const events = await cluster.events(peer);
    const mark = events.mark();
    if (HAS_GUESTS && !(await cluster.machines(master)).includes("vm1"))
      await cluster.inNode(master, `quorate vm move vm1 ${master}`);
    const expectVm = await watchVm();
    const seen = watch();
    await cluster.host(master).run(`docker kill ${CONTAINER}`);
    const next = await cluster.serves(slaves);
    expect(seen()).toEqual({ dualMs: 0, holders: [master, next] });
    await events.next(mark, "a new master", ({ type, data }) => {
      return type === "quorate.v1.quorum.master_changed" && data.new === next;
    });
    // Docker treats the kill as deliberate and does not restart the container.
    expect(await cluster.inspect(master, ".State.Running")).toBe("false");
    await expectVm("was started again");
    // The gate monitor has outlived the node's container.
    expect((await cluster.host(master).run("ip rule")).includes("uidrange")).toBe(HAS_GUESTS);
    const [left, expectNextVm] = [await cluster.machines(master), await watchVm()];
    await cluster.host(master).type("docker compose up -d");
    expect((await cluster.converged()).term).toBeGreaterThan(term);
    // The instance that the container left running was fenced, and the new instance keeps running.
    expect(left.includes("vm1")).toBe(HAS_GUESTS);
    const isGone = async () => !(await cluster.machines(master)).includes("vm1");
    await until(isGone);
    await expectNextVm("ran on");
  });

  it.each([
    ["restarts", ""],
    ["has crashed and is started again", CRASH],
  ])("hands over when Docker %s, and rejoins afterwards", async (_what, crash) => {
    const { master, slaves } = await cluster.converged();
    const [seen, expectVm] = [watch(), await watchVm()];
    await cluster.host(master).type(`${crash}systemctl restart docker`);
    const next = await cluster.serves(slaves);
    expect(seen()).toEqual({ dualMs: 0, holders: [master, next] });
    expect((await cluster.converged()).master).toBe(next);
    await expectVm("ran on");
  });

  it("is unaffected by a restart or a crash of Docker with live-restore", async () => {
    const before = await cluster.converged();
    await cluster.follow("live-restore");
    const startedAt = await cluster.inspect(before.master, ".State.StartedAt");
    const [seen, expectVm] = [watch(), await watchVm()];
    for (const crash of ["", CRASH]) {
      await cluster.host(before.master).type(`${crash}systemctl restart docker`);
      expect(await cluster.converged()).toEqual(before);
    }
    await expectVm("ran on");
    expect(seen()).toEqual({ dualMs: 0, holders: [before.master] });
    expect(await cluster.inspect(before.master, ".State.StartedAt")).toBe(startedAt);
  });

  it("keeps its state during a rolling image upgrade", async () => {
    const before = await cluster.converged();
    // The host's container is down for seconds, during which the other hosts could start the VM from its disk.
    if (HAS_GUESTS) await cluster.inNode(before.master, "quorate vm policy vm1 --move restart");
    const [seen, expectVm, local] = [watch(), await watchVm(), await cluster.localProcess()];
    for (const id of cluster.ids) {
      await cluster
        .host(id)
        .run("printf 'FROM quorate\\nLABEL release=next\\n' | docker build --tag quorate -");
      await cluster.follow("upgrade", [id]);
      expect(await cluster.inspect(id, ".Config.Labels.release")).toBe("next");
      await cluster.converged();
    }
    expect(seen().dualMs).toBe(0);
    await expectVm("ran on");
    expect(await cluster.localProcess()).toBe(local);
    const after = await cluster.converged();
    expect(after.term).toBeGreaterThan(before.term);
    expect(after.version).toBeGreaterThanOrEqual(before.version);
    for (const id of cluster.ids) {
      const history = await cluster.inNode(id, "quorate config log");
      expect(history).toContain("Written by `quorate init`.");
      expect(await cluster.status(id)).toMatchObject({ amnesic: false });
    }
  });

  it("lets a host leave and rejoin as a new node", async () => {
    const [first = 0] = cluster.ids;
    const newcomer = 8;
    const before = await cluster.converged();
    await cluster.follow("remove", [newcomer]);
    const others = cluster.ids.filter((id) => id !== newcomer);
    await cluster.serves(others);
    const file = "/etc/quorate/cluster.conf";
    const drained = await cluster.host(first).run(`cat ${file}`);
    const undrained = drained.replace(/\n[ \t]*maintenance_until:.*/, "");
    expect(undrained).not.toBe(drained);
    const without = undrained.replace(/\n\tnode \{[^}]*nodeid: 8\b[^}]*\}/, "");
    expect(without).not.toBe(undrained);
    await cluster.host(first).run(`cat > ${file}`, { input: without });
    const apply = `docker exec ${CONTAINER} quorate config apply ${file}`;
    // The change is refused until the removed node is fenced.
    const isOut = async () => (await cluster.host(first).try(apply)).code === 0;
    await until(isOut);
    await cluster.converged(others);
    const isDone = async () =>
      (await cluster.status(first))?.degraded.every(({ code }) => code !== "JOINT") === true;
    await until(isDone);
    const version = /config_version: \d+/;
    const now = version.exec(await cluster.host(first).run(`cat ${file}`))?.[0] ?? "";
    await cluster.host(first).run(`cat > ${file}`, { input: undrained.replace(version, now) });
    await cluster.follow("add");
    const after = await cluster.converged();
    expect(after.version).toBeGreaterThan(before.version);
    expect(await cluster.status(newcomer)).toMatchObject({ amnesic: false });
    const refused = await cluster.host(first).try(`docker exec ${CONTAINER} quorate node remove 8 --yes`);
    expect(refused).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("does not work in a container"),
    });
  });

  it("delivers events to the README's example program", async () => {
    await cluster.follow("events");
    const [first = 0] = cluster.ids;
    const { master, slaves } = await cluster.converged();
    const [next = 0] = slaves;
    await cluster.inNode(master, `quorate master move ${next}`);
    const output = "cd events && docker compose logs --no-color";
    const isHeard = async () => (await cluster.host(first).run(output)).includes("quorum.master_changed");
    await until(isHeard);
    const mounted = await cluster
      .host(first)
      .run("cd events && docker compose exec -T events ls /run/quorate");
    expect(mounted.trim()).toBe("reader.json");
    await cluster.host(first).run("cd events && docker compose down");
  });

  it.runIf(HAS_GUESTS)("switches a host off by IPMI, and is back after its boot", async (test) => {
    const { bed, ids } = cluster;
    const boards = new Boards(ROOT, ids, (id) => bed.powerOff(id));
    const [address = ""] = bed.resources.record.clientAddresses[0]?.split("/") ?? [];
    const ipmi = new IpmiBoards(boards, { pid: bed.resources.clientPid, address });
    test.onTestFinished(() => {
      ipmi.end();
      boards.end();
    });
    for (const id of ids) await cluster.host(id).run(IpmiBoards.KEEP_SECRETS);
    await cluster.configure(ipmi.section());
    const owner = await cluster.owner();
    const ungated = "<interface type='user'><model type='virtio'/><rom enabled='no'/></interface>";
    await cluster
      .host(owner)
      .run("cat > /run/nic.xml; virsh attach-device vm1 /run/nic.xml", { input: ungated });
    for (const id of ids.filter((each) => each !== owner))
      await until(async () => (await cluster.inNode(id, "quorate vm list")).includes("by power device"));
    const [seen, expectVm] = [watch(), await watchVm()];
    await cluster.isolate([owner]);
    await expectVm("was started again");
    expect(boards.cut).toEqual([owner]);

    const expectNextVm = await watchVm();
    await cluster.isolate([]);
    // Docker starts first, so the container must find a libvirt that starts after it.
    await bed.boot(owner);
    await bed.startLibvirt(owner);
    await cluster.converged();
    await expectNextVm("ran on");
    expect(seen().dualMs).toBe(0);
  });

  it("runs a managed service from a derived image", async () => {
    const { slaves } = await cluster.converged();
    const [id = 0] = slaves;
    await cluster.follow("service", [id]);
    await cluster.converged();
    expect(await cluster.inNode(id, "ls /opt/hello.mjs")).toBe("/opt/hello.mjs\n");
  });
});
