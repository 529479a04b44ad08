/** The names by which ssh reaches the nodes. They are often not the addresses of the node list. */
import { type NodeConfig, QuorateError } from "@quorate/contracts";
import { hasAddressScript, sshNamesOf, storeSshNamesScript } from "../plan/ssh-names.ts";
import type { Hosts } from "../plan/spec.ts";
import { scriptError, type HostSet } from "./host-set.ts";
import type { Connections } from "./ssh.ts";

/**
 * Picks for each node the first ssh name that reaches it: the name given to `up` or `node add`, its address, or its
 * name in the node list. If none works, it picks the name whose failure is worth reporting. `user` is empty or ends
 * with `@`.
 */
export async function chooseSshNames(
  connections: Connections,
  nodes: readonly NodeConfig[],
  stored: ReadonlyMap<string, string>,
  user: string,
): Promise<Map<number, string>> {
  const choose = async ({ id, name, addresses: [address = ""] }: NodeConfig): Promise<[number, string]> => {
    const byAddress = `${user}${address}`;
    const given = stored.get(address);
    const asUser = (each: string) => (user === "" ? each : `${user}${each.replace(/^.*@/, "")}`);
    const [first = byAddress, ...others] = new Set(
      [given, address, name].flatMap((each) => (each ? [asUser(each)] : [])),
    );
    const attempt = async (candidate: string) => {
      const [end] = await connections.reach([candidate], false);
      if (end instanceof QuorateError) return /resolve hostname/i.test(end.message) ? "elsewhere" : "failed";
      // On this computer the name may resolve to another host, which must not be changed by mistake.
      if (candidate === byAddress || (await end?.run(hasAddressScript(address)))?.code === 0)
        return "reached";
      return "elsewhere";
    };
    const results = [await attempt(first)];
    if (results[0] !== "reached") results.push(...(await Promise.all(others.map(attempt))));
    const index = results.includes("reached") ? results.indexOf("reached") : results.indexOf("failed");
    return [id, [first, ...others][index] ?? byAddress];
  };
  return new Map(await Promise.all(nodes.map(choose)));
}

/**
 * Stores the typed ssh names on these hosts, merged with the names that any of them has. A failure is reported but is
 * not fatal.
 */
export async function storeSshNames(
  set: HostSet,
  hosts: Hosts,
  typed: readonly { host: string; address: string }[],
  report: (text: string) => void,
): Promise<void> {
  const names = sshNamesOf(hosts, typed);
  const script = storeSshNamesScript(names);
  const outdated = [...hosts].filter(
    ([, { sshNames }]) => storeSshNamesScript(new Map(Object.entries(sshNames))) !== script,
  );
  await Promise.all(
    outdated.map(async ([host]) => {
      const result = await set.shell(host).run(script);
      if (result.code !== 0) report(scriptError(host, "store the hosts' names for ssh", result).message);
    }),
  );
}
