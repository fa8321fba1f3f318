/** Reads the password file and the ACL file of mosquitto-go-auth's `files` backend. */
import { parseMosquittoLine } from "../../../security/authentication/mod.ts";
import { linesOf, malformedLine, readTextFile } from "../../../foundation/base/mod.ts";
import { isTopicFilter } from "../../../foundation/protocol/mod.ts";
import { literalFilter, titled, word } from "./access-rules.ts";

const fileOptions = { bytesMax: 64 * 1024 * 1024 };

/** The users of a password file. */
export interface GoAuthUsers {
  readonly names: ReadonlySet<string>;
  /** The content of an equivalent file that Akasa can read. Null: Akasa can read the original file. */
  readonly converted: string | null;
}

/** @throws AkasaError `file_missing`, `file_unreadable` or `file_malformed` */
export function readGoAuthUsers(file: string, saltEncoding: "base64" | "utf-8"): GoAuthUsers {
  const names = new Set<string>();
  const kept: string[] = [];
  let isChanged = false;
  for (const line of linesOf(readTextFile(file, fileOptions), file)) {
    if (line.text === "") continue;
    const text = saltEncoding === "utf-8" ? withBase64Salt(line.text) : line.text;
    // The plugin skips a line with a second colon, and rejects mosquitto's own hashes. Akasa would accept both.
    const isUsed = text.split(":").length === 2 && !/:\s*\$[67]\$/.test(text);
    isChanged ||= !isUsed || text !== line.text;
    if (!isUsed) continue;
    const parsed = parseMosquittoLine(text);
    if (parsed.kind === "malformed") throw malformedLine(file, line, parsed.wrong);
    if (parsed.kind === "user") names.add(parsed.userName);
    kept.push(`${text}\n`);
  }
  return { names, converted: isChanged ? kept.join("") : null };
}

function withBase64Salt(line: string): string {
  return line.replace(/(?<=:PBKDF2\$\w+\$\d+\$)[^$]+/, (salt) => Buffer.from(salt).toString("base64"));
}

/**
 * Translates an ACL file into rules that grant at most as much. Unlike in mosquitto's own format, subscriptions are
 * checked, and `topic` lines before the first `user` line apply to all users.
 *
 * @param users the users of the password file, if there is one; the plugin ignores the lines of other users
 * @throws AkasaError `file_missing`, `file_unreadable` or `file_malformed`
 */
export function translateGoAuthAcl(file: string, users: ReadonlySet<string> | null): string[] {
  const rules = { deny: [] as string[], allow: [] as string[], subscribe: [] as string[] };
  let user: string | null = null;
  for (const line of linesOf(readTextFile(file, fileOptions), file)) {
    if (line.text === "") continue;
    const [, keyword = "", rest = ""] = /^(\S+)\s+(.+)$/s.exec(line.text) ?? [];
    if (keyword === "user") {
      user = rest;
      continue;
    }
    const [, access = "readwrite", topic = rest] = /^(\S+)\s+(.+)$/s.exec(rest) ?? [];
    const isKnown = /^(topic|pattern)$/.test(keyword) && /^(read|write|readwrite|subscribe|deny)$/.test(access);
    if (!isKnown || !isTopicFilter(topic)) throw malformedLine(file, line, "expected user, topic or pattern");
    const owner = keyword === "topic" ? user : null;
    if (owner !== null && users?.has(owner) === false) continue;
    const target = (filter: string): string =>
      owner === null ? word(filter.replaceAll(/%(?![cu])/g, "%%")) : `${literalFilter(filter)} user=${word(owner)}`;
    if (access === "deny") rules.deny.push(`deny all ${target(topic)}`);
    if (access === "readwrite") rules.allow.push(`allow all ${target(topic)}`);
    if (access === "write") rules.allow.push(`allow publish ${target(topic)}`);
    if (access === "read") rules.allow.push(`allow receive ${target(topic)}`);
    // `read #` allows every filter except `#` itself.
    if (access === "read") rules.subscribe.push(`allow subscribe ${target(topic === "#" ? "+/#" : topic)}`);
    if (access === "subscribe") rules.subscribe.push(`allow subscribe ${target(topic)}`);
  }
  return [
    ...titled("Topics", [...rules.deny, ...rules.allow]),
    // `allow subscribe` implies `receive`, so the denial comes first.
    ...titled("Subscriptions", rules.subscribe.length === 0 ? [] : ["deny receive #", ...rules.subscribe]),
  ];
}
