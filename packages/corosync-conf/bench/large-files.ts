// Prints how parsing time grows with the size of a configuration: node packages/corosync-conf/bench/large-files.ts
import { readClusterConfig } from "../src/index.ts";

const NODES = [1, 2, 3].map((id) => ` node {\n  nodeid: ${id}\n  ring0_addr: 10.0.0.${id}\n }\n`).join("");
const HEAD = `totem {\n version: 2\n cluster_name: bench\n}\nnodelist {\n${NODES}}\n`;

/** Generates groups of two VMs, each of which shares one VM with the next. */
function withGroups(count: number): string {
  const groups = Array.from({ length: count }, (_, index) => {
    const placement = index % 2 === 0 ? "together" : "apart";
    return ` group {\n  placement: ${placement}\n  members: vm${index} vm${index + 1}\n }\n`;
  });
  return `${HEAD}machines {\n${groups.join("")}}\n`;
}

function cpuMs(text: string): number {
  const before = process.cpuUsage();
  if (!readClusterConfig(text, "bench.conf").ok) throw new Error("the configuration is refused");
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

cpuMs(withGroups(300));
for (const count of [600, 6000]) {
  const text = withGroups(count);
  const times = Array.from({ length: 7 }, () => cpuMs(text)).toSorted((left, right) => left - right);
  process.stdout.write(
    `${count} groups, ${Math.round(text.length / 1024)} KiB: median ${times[3]?.toFixed(1)} ms of CPU\n`,
  );
}
