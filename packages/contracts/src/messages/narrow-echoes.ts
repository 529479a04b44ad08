import type { NodeId } from "../cluster-config.ts";

/*
 * Each pattern matches a whole list exactly as `carryVoterState` writes it. A quote inside a JSON string is escaped, so
 * neither can match within a message.
 */
const MEMBERS =
  /,"view":\{"term":\d+,"number":\d+,"members":\[((?:\{"node":\d+,"bootId":(?:null|"\w+")\},?)*)\]\}/;
const ECHOES =
  /,"echoes":\[((?:\{"node":\d+,"received":(?:null|\{"bootId":"\w+","atUs":\d+,"ageUs":\d+\}),"granted":(?:null|\{"bootId":"\w+","atUs":\d+\}),"sinceLastGrantUs":\d+\},?)+)\]/;

/**
 * Removes the echoes that `receiver` does not read from the text of a voter state. A node reads the echo of itself, and
 * as master those of the nodes outside the sender's view, to fence them. In a large cluster the others are
 * three quarters of the text. They are cut out unparsed, because parsing them is the cost to avoid.
 *
 * A text in any other form, as a later release may send, is returned whole. Safety does not depend on this function: a
 * missing echo acknowledges nothing and fences no node.
 */
export function narrowEchoes(text: string, receiver: NodeId): string {
  const members = MEMBERS.exec(text)?.[1];
  const found = ECHOES.exec(text);
  if (members === undefined || found === null) return text;
  const [field, echoes = ""] = found;
  const unread = new Set(entriesOf(members).map(nodeOf));
  unread.delete(receiver);
  const kept = entriesOf(echoes).filter((echo) => !unread.has(nodeOf(echo)));
  const list = kept.map((echo) => `{"node":${echo}`).join();
  return `${text.slice(0, found.index)},"echoes":[${list}]${text.slice(found.index + field.length)}`;
}

/** Splits a list of objects. Each part begins with the object's node id. */
function entriesOf(list: string): string[] {
  return `,${list}`.split(',{"node":').slice(1);
}

function nodeOf(entry: string): NodeId {
  return Number.parseInt(entry, 10);
}
