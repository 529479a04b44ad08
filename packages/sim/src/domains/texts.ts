/**
 * A definition is its own digest: a name, followed by a word for each edit. An edit with `?` is not prepared yet, and the
 * cluster refuses one with `!`. libvirt's text of a prepared definition has a prefix.
 */
import { Random } from "../random.ts";
import type { Edit } from "../schedule.ts";
import { uuidOf } from "../vm/initial-records.ts";

const PREPARED = "prepared ";
const MARKS: Record<Edit, string> = { edit: "", "add-device": "?", "bad-edit": "!" };

export function prepared(definition: string): string {
  return PREPARED + definition;
}

export function hasOwnUser(text: string): boolean {
  return text.startsWith(PREPARED);
}

export function withEdit(text: string, edit: Edit, id: number): string {
  return `${text} edit-${id}${MARKS[edit]}`;
}

export function editsIn(text: string): string[] {
  return text.match(/edit-\d+/g) ?? [];
}

/** Returns null if the cluster refuses the text. */
export function toStore(text: string): string | null {
  return text.includes("!") ? null : text.replace(PREPARED, "").replaceAll("?", "");
}

const uuids = new Map<string, string>();

/** A name always has the same UUID. */
export function uuidOfName(name: string): string {
  const uuid = uuids.get(name) ?? uuidOf(Random.forked(0, name).between(0, 2 ** 32));
  uuids.set(name, uuid);
  return uuid;
}
