import {
  type ChangeStep,
  type Finding,
  type Hosts,
  type Member,
  type NodeChange,
  notesText,
  type StepLabels,
} from "@quorate/provision";
import { formatTable } from "../../table.ts";

export interface ChangePlanView {
  change: NodeChange;
  members: readonly Member[];
  hosts: Hosts;
  findings: readonly Finding[];
  steps: readonly ChangeStep[];
}

/** Formats the findings and the planned steps as one screen. */
export function changePlanText({ change, members, hosts, findings, steps }: ChangePlanView): string {
  const { join, leave } = change;
  const newcomer = join === null ? undefined : hosts.get(join.name);
  const node = steps.find(({ kind }) => kind === "start");
  const isNew = join !== null && !members.some(({ host }) => host === join.name);
  const rows = [
    ["host", "name", "Quorate", "node"],
    ...members.map(({ host, node: { id }, facts }) => [
      host,
      facts?.hostName ?? "?",
      facts === null ? "not checked" : (facts.version ?? "not installed"),
      `${id}${id === leave ? ", leaves" : ""}`,
    ]),
    ...(newcomer === undefined || !isNew
      ? []
      : [
          [
            join?.name ?? "",
            newcomer.hostName,
            newcomer.version ?? "not installed",
            node !== undefined && "node" in node ? `becomes ${node.node}` : "",
          ],
        ]),
  ];
  const list =
    steps.length === 0
      ? "Nothing to do.\n"
      : `These steps will be done:\n${steps.map((step, index) => `  ${index + 1}. ${phrase(step, join?.name ?? "")}\n`).join("")}`;
  return `\n${formatTable(rows)}${notesText(findings)}\n${list}\n`;
}

/**
 * Describes one step; `ChangeStep` defines the kinds. `joining` is the new host as the user typed it, because the node
 * list has no name for it yet.
 */
function phrase(step: ChangeStep, joining: string): string {
  switch (step.kind) {
    case "install":
      return `install Quorate on ${step.host}`;
    case "key":
      return `create a key for ${step.host}`;
    case "accept":
      return `tell the other nodes the new key of ${joining}`;
    case "equip":
      return `copy the cluster's keys and configuration to ${step.host}, and give it the node id ${step.node}`;
    case "revive":
      return `copy keys and configuration to ${step.host} again; it has lost its election state, so it votes only after the master has updated it`;
    case "rekey":
      return `copy the cluster's current keys to ${step.host}, which has different ones`;
    case "list":
      return `add ${joining} to the node list`;
    case "vote":
      return `give ${joining} its vote`;
    case "start":
      return `enable and start Quorate on ${step.host}`;
    case "await":
      return `wait until ${joining} has joined`;
    case "stop":
      return `stop Quorate on ${step.host}; its VMs are moved away first`;
    case "clear":
      return `remove keys and state from ${step.host}`;
    case "unlist":
      return `remove node ${step.node} from the node list`;
  }
}

export const CHANGE_STEP_LABELS: StepLabels<ChangeStep["kind"]> = {
  install: { begin: "Installing Quorate", done: "Quorate is installed", failed: "install Quorate" },
  key: { begin: "Creating its key", done: "has its own key", failed: "create its key" },
  accept: { begin: "Telling the others", done: "knows the new key", failed: "accept the new key" },
  equip: {
    begin: "Writing configuration and keys",
    done: "is configured",
    failed: "write its configuration",
  },
  revive: {
    begin: "Writing configuration and keys",
    done: "is configured",
    failed: "write its configuration",
  },
  rekey: { begin: "Writing keys", done: "has the cluster's keys", failed: "write its keys" },
  list: {
    begin: "Changing the node list",
    done: "the node list has the new node",
    failed: "change the node list",
  },
  vote: {
    begin: "Giving the node its vote",
    done: "the node has a vote",
    failed: "give the node a vote",
  },
  start: { begin: "Starting Quorate", done: "runs", failed: "start Quorate" },
  await: {
    begin: "Waiting until the node has joined",
    done: "sees that the node has joined",
    failed: "see the node join",
  },
  stop: { begin: "Stopping Quorate", done: "has left the cluster", failed: "stop Quorate" },
  clear: {
    begin: "Removing keys and state",
    done: "has no keys or state left",
    failed: "remove keys and state",
  },
  unlist: {
    begin: "Changing the node list",
    done: "the node list no longer has the node",
    failed: "change the node list",
  },
};
