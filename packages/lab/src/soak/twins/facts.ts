/** What is compared between the twins, as a flat table. Pure. */

/** The keys that begin with `live/` and `config/` are paths in the domain's XML. */
export type Facts = Readonly<Record<string, string>>;
export type Difference = { fact: string; expected: string | undefined; found: string | undefined };

/** Numbers and names that a host gives out in turn, and which therefore differ between any two domains. */
const HOST_CHOSEN =
  /^live\/(@id|devices\/((serial|console)\/(@tty|source\/@path)|interface[^/]*\/target\/@dev|disk.*\/@index))$/;

/** Defaults that libvirt prints or not, depending on whether it has parsed the XML anew, as in a migration. */
const DEFAULTS =
  / tls='no'|<backingStore\/>|<alias name='(?!ua-).*|(?<=device='cdrom'>\s+<driver name='qemu') type='raw'/g;

/**
 * Flattens a domain as libvirt prints it, with one element on each line: `live/devices/disk[2]/target/@dev` is that of
 * the second disk.
 */
export function xmlFacts(root: "live" | "config", xml: string): Facts {
  const facts: Record<string, string> = {};
  const parents: string[] = [];
  const counts = new Map<string, number>();
  const elements = xml.replaceAll(DEFAULTS, "").matchAll(/^( *)<([\w:-]+)([^>]*)>([^<\n]*)/gm);
  for (const [, indent = "", name = "", attributes = "", text = ""] of elements) {
    const depth = indent.length / 2;
    // A migration changes the order of the controllers.
    const kind = name === "controller" ? `${/type='(.*?)'/.exec(attributes)?.[1]}-controller` : name;
    const first = depth === 0 ? root : `${parents[depth - 1]}/${kind}`;
    const count = (counts.get(first) ?? 0) + 1;
    const path = count === 1 ? first : `${first}[${count}]`;
    counts.set(first, count);
    parents[depth] = path;
    if (text !== "" || attributes === "/") facts[path] = text;
    for (const [, key, , value = ""] of attributes.matchAll(/([\w:-]+)=(['"])(.*?)\2/g))
      facts[`${path}/@${key}`] = value;
  }
  return Object.fromEntries(Object.entries(facts).filter(([fact]) => !HOST_CHOSEN.test(fact)));
}

export function isXmlFact(fact: string): boolean {
  return /^(live|config)\//.test(fact);
}

/** If only one of the two has a process, or a definition, that is one difference and not one for each element. */
export function compareFacts(expected: Facts, found: Facts): Difference[] {
  const inBoth = (fact: string) => fact in expected && fact in found;
  return Object.keys({ ...expected, ...found })
    .filter((fact) => expected[fact] !== found[fact])
    .filter((fact) => !isXmlFact(fact) || inBoth(fact.replace(/\/.*/, "/name")))
    .map((fact) => ({ fact, expected: expected[fact], found: found[fact] }));
}

export function valuesOf(facts: Facts, pattern: RegExp): string[] {
  return Object.entries(facts).flatMap(([fact, value]) => (pattern.test(fact) ? [value] : []));
}

export function wordsOf(text: string | undefined): string[] {
  return text?.match(/\S+/g) ?? [];
}
