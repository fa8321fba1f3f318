const [quote, comma, colon, backslash] = [0x22, 0x2c, 0x3a, 0x5c];

const stringOrSpace = /("[^"\\]*(?:\\.[^"\\]*)*")|\s+/g;

/**
 * Adds or replaces members of a JSON object and returns compact JSON. The other values keep their text, so `21.0` and
 * `1e400` stay as they are.
 * @param text a valid JSON object
 * @param parsed the same object, parsed
 * @param added the JSON text of each new value, by key
 */
export function setMembers(
  text: string,
  parsed: object,
  added: readonly (readonly [key: string, json: string])[],
): string {
  const compact = /[ \t\r\n]/.test(text) ? text.replaceAll(stringOrSpace, "$1") : text;
  if (added.some(([key]) => Object.hasOwn(parsed, key))) {
    const members = membersOf(compact);
    for (const [key, json] of added) members.set(key, `${JSON.stringify(key)}:${json}`);
    return `{${[...members.values()].join(",")}}`;
  }
  let open = compact.slice(0, -1);
  for (const [key, json] of added) open += `${open.length === 1 ? "" : ","}${JSON.stringify(key)}:${json}`;
  return `${open}}`;
}

/** The text of each member, by key. The last of several members with one key counts, as in `JSON.parse`. */
function membersOf(compact: string): Map<string, string> {
  const members = new Map<string, string>();
  let [depth, start, keyEnd] = [0, 1, 0];
  for (let at = 1; at < compact.length; at++) {
    const code = compact.charCodeAt(at);
    if (code === quote) {
      while (++at < compact.length && compact.charCodeAt(at) !== quote) if (compact.charCodeAt(at) === backslash) at++;
    } else if (code === 0x5b || code === 0x7b) depth++;
    else if (depth > 0) {
      if (code === 0x5d || code === 0x7d) depth--;
    } else if (code === colon) keyEnd = at;
    else if (code === comma || code === 0x7d) {
      const name = compact.slice(start, keyEnd);
      members.set(name.includes("\\") ? (JSON.parse(name) as string) : name.slice(1, -1), compact.slice(start, at));
      start = at + 1;
    }
  }
  return members;
}
