/** Says what the settings of the array and of multipath mean for a failover. None of them keeps the test from running. */
import type { LunBehaviour, NodeId, SanSurvey } from "@quorate/contracts";

export interface Finding {
  readonly setting: "no_path_retry" | "reservation_key" | "alua" | "tas" | "all_tg_pt" | "all";
  readonly isWarning: boolean;
  readonly message: string;
  readonly remedy?: string;
  readonly nodes: readonly NodeId[];
  readonly luns: readonly string[];
}

type Fact = Omit<Finding, "nodes" | "luns">;

const OVERRIDE =
  "Set no_path_retry 12 in the section overrides of /etc/multipath.conf, since the array's built-in value outranks the section defaults. Then: multipathd reconfigure";

/** Hosts and LUNs that behave alike share one finding. Warnings come first. */
export function findingsOf(
  wwids: readonly string[],
  hosts: readonly (Pick<SanSurvey, "luns"> & { readonly node: NodeId })[],
): Finding[] {
  const perHost = hosts.flatMap(({ node, luns }) => {
    const facts = luns
      .filter(({ wwid }) => wwids.includes(wwid))
      .flatMap(({ wwid, behaviour }) => factsOf(behaviour).map((fact) => ({ fact, wwid })));
    return [...Map.groupBy(facts, ({ fact }) => fact.message).values()].flatMap((group) =>
      group.slice(0, 1).map(({ fact }) => ({ ...fact, nodes: [node], luns: group.map(({ wwid }) => wwid) })),
    );
  });
  return [...Map.groupBy(perHost, ({ message, luns }) => `${message} ${luns.join()}`).values()]
    .flatMap((group) =>
      group.slice(0, 1).map((first) => ({ ...first, nodes: group.flatMap(({ nodes }) => nodes) })),
    )
    .sort((left, right) => Number(right.isWarning) - Number(left.isWarning));
}

/** Only registering shows this, so it is known after the test. */
export function sharedKeyFindings(nodes: readonly NodeId[], luns: readonly string[]): Finding[] {
  const message =
    "The array lists fewer keys than the host has paths, so it registers several ports at once. Quorate handles that, and multipath's all_tg_pt has no effect on it.";
  return nodes.length === 0 ? [] : [{ setting: "all_tg_pt", isWarning: false, message, nodes, luns }];
}

/** A finding names its LUNs only if it does not concern all of `wwids`. */
export function findingLines(findings: readonly Finding[], wwids: readonly string[]): string[] {
  return findings.flatMap(({ isWarning, message, remedy, nodes, luns }) => {
    const onLuns = luns.length === wwids.length ? "" : ` for ${luns.join(", ")}`;
    const place = `${nodes.length === 1 ? "node" : "nodes"} ${nodes.join(", ")}${onLuns}`;
    return [
      `  ${isWarning ? "WARNING, " : ""}${place}: ${message}`,
      ...(remedy === undefined ? [] : [`    what to do: ${remedy}`]),
    ];
  });
}

function factsOf(behaviour: LunBehaviour): Fact[] {
  return [queueing(behaviour), ...reservationKey(behaviour), ...ports(behaviour), abortedCommands(behaviour)];
}

function queueing({ noPathRetry }: LunBehaviour): Fact {
  const note = (message: string): Fact => ({ setting: "no_path_retry", isWarning: false, message });
  const then = "pause, and are restarted on a host that has one.";
  if (noPathRetry === "queue")
    return {
      ...note(
        "no_path_retry is queue. Without a path the host's VMs hang until one is back, cannot be stopped and do not fail over.",
      ),
      isWarning: true,
      remedy: OVERRIDE,
    };
  if (noPathRetry === null)
    return {
      ...note("no_path_retry is unknown, because multipathd does not report it."),
      isWarning: true,
      remedy: "See: multipathd show maps status",
    };
  if (noPathRetry === "no-multipath")
    return note(
      `No multipath. Without their path the host's VMs hang until the kernel gives it up. Then they ${then}`,
    );
  if (noPathRetry === "fail") return note(`no_path_retry is fail. Without a path the host's VMs ${then}`);
  return note(
    `no_path_retry is ${noPathRetry}. Without a path the host's VMs hang for that many path checks. Then they ${then}`,
  );
}

function reservationKey({ hasReservationKey }: LunBehaviour): Fact[] {
  if (!hasReservationKey) return [];
  return [
    {
      setting: "reservation_key",
      isWarning: true,
      message:
        "multipath has a reservation_key. If it applies to this storage, multipathd could register a fenced host again.",
      remedy:
        "Remove it from /etc/multipath.conf, or set it only for other LUNs. Then: multipathd reconfigure",
    },
  ];
}

function ports({ activePaths, standbyPaths, unavailablePaths }: LunBehaviour): Fact[] {
  const all = activePaths.length + standbyPaths.length + unavailablePaths.length;
  const fact = ({ length }: readonly string[], isWarning: boolean, rest: string): Fact[] =>
    length === 0
      ? []
      : [
          {
            setting: "alua",
            isWarning,
            message: `${length} of ${all} paths ${length === 1 ? "is" : "are"} ${rest}`,
          },
        ];
  return [
    ...fact(
      standbyPaths,
      false,
      "on standby (ALUA). Such a path is registered and fenced like the others, but the test cannot write through it.",
    ),
    ...fact(
      unavailablePaths,
      true,
      "unavailable (ALUA), and can be neither registered nor tested. When such a path becomes usable, the host's VMs pause while it is registered.",
    ),
  ];
}

function abortedCommands({ answersAborted, timeoutS }: LunBehaviour): Fact {
  const stall = `the other hosts' busy VMs on that LUN stall for the disk's timeout of ${timeoutS} s or longer.`;
  if (answersAborted === true)
    return {
      setting: "tas",
      isWarning: false,
      message:
        "The array answers the commands that a fence aborts (TAS is 1), so the other hosts repeat them at once.",
    };
  if (answersAborted === null)
    return {
      setting: "tas",
      isWarning: true,
      message: `The array does not say whether it answers the commands that a fence aborts (TAS). If it does not, ${stall}`,
    };
  return {
    setting: "tas",
    isWarning: true,
    message: `The array drops the commands that a fence aborts (TAS is 0). At each fence of a host, ${stall}`,
    remedy: "Switch on TAS (task aborted status) on the array. It is emulate_tas with LIO.",
  };
}
