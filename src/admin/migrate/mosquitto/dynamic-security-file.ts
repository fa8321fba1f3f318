/** Reads the JSON file of mosquitto's dynamic security plugin the way the plugin does. */
import { AkasaError, isObject } from "../../../foundation/base/mod.ts";

/** A rule of a role. */
export interface Acl {
  /** In lower case, such as `subscribepattern`. */
  readonly type: string;
  readonly topic: string;
  readonly allow: boolean;
}

/** A role, with its rules in evaluation order. */
export interface Role {
  readonly name: string;
  readonly acls: readonly Acl[];
  readonly allowsWildcards: boolean;
}

/** A user. */
export interface User {
  readonly name: string;
  /** In the format of mosquitto_passwd; null: the user has no password. */
  readonly hash: string | null;
  readonly isDisabled: boolean;
  /** The only client identifier that the user may use; null: any. */
  readonly clientId: string | null;
  /** The user's own roles, then the roles of the user's groups, in evaluation order. */
  readonly roles: readonly Role[];
}

/** The content of the file. */
export interface DynamicSecurityFile {
  /** True: mosquitto 2.1 or later wrote the file. */
  readonly isVersion21: boolean;
  readonly defaults: Readonly<Record<"publish" | "receive" | "subscribe" | "unsubscribe", boolean>>;
  readonly users: readonly User[];
  readonly anonymousRoles: readonly Role[];
  /** Entries that are defined more than once. mosquitto's versions disagree on which definition counts. */
  readonly duplicates: readonly string[];
}

type Entry = Readonly<Record<string, unknown>>;

/**
 * @param file for messages
 * @throws AkasaError `file_malformed`
 */
export function parseDynamicSecurity(text: string, file: string): DynamicSecurityFile {
  let content: unknown;
  try {
    content = JSON.parse(text);
  } catch {
    // Reported below. The parser's message quotes the text, which contains password hashes.
  }
  if (!isObject(content)) throw new AkasaError("file_malformed", `${file}: expected a JSON object`);
  const duplicates: string[] = [];
  const byName = (list: readonly Entry[], key: string): Map<string, Entry> => {
    const named = new Map<string, Entry>();
    for (const entry of list) {
      const name = textOf(entry, key);
      if (named.has(name)) duplicates.push(`${key} ${JSON.stringify(name)}`);
      else if (name !== "") named.set(name, entry);
    }
    return named;
  };
  const clients = byName(entries(content, "clients"), "username");
  const groups = byName(entries(content, "groups"), "groupname");
  const roleEntries = byName(entries(content, "roles"), "rolename");
  const roles = new Map(Array.from(roleEntries, ([name, role]) => [name, roleOf(name, role, duplicates)]));
  const rolesOf = (holder: Entry | undefined): Role[] =>
    inOrder(entries(holder ?? {}, "roles"), "rolename").flatMap((name) => roles.get(name) ?? []);
  const memberships = Map.groupBy(
    [...groups].flatMap(([groupname, group]) => entries(group, "clients").map((member) => ({ groupname, ...member }))),
    (member) => textOf(member, "username"),
  );
  const users = Array.from(clients, ([name, client]): User => {
    const holders = [client, ...inOrder(memberships.get(name) ?? [], "groupname").map((group) => groups.get(group))];
    const clientId = field(client, "clientid");
    return {
      name,
      hash: hashOf(client),
      isDisabled: field(client, "disabled") === true,
      clientId: typeof clientId === "string" ? clientId : null,
      roles: [...new Set(holders.flatMap(rolesOf))],
    };
  });
  const access = field(content, "defaultACLAccess");
  // The plugin denies access if a default is missing.
  const allows = (type: string): boolean => isObject(access) && field(access, type) === true;
  return {
    isVersion21:
      field(content, "changeIndex") !== undefined ||
      [...clients.values()].some((client) => field(client, "encoded_password") !== undefined) ||
      [...roleEntries.values()].some((role) => field(role, "allowwildcardsubs") !== undefined),
    defaults: {
      publish: allows("publishClientSend"),
      receive: allows("publishClientReceive"),
      subscribe: allows("subscribe"),
      unsubscribe: allows("unsubscribe"),
    },
    users,
    anonymousRoles: rolesOf(groups.get(textOf(content, "anonymousGroup"))),
    duplicates,
  };
}

function roleOf(name: string, role: Entry, duplicates: string[]): Role {
  const acls = entries(role, "acls")
    .toSorted((one, other) => priority(other, 0) - priority(one, 0))
    .map((acl) => ({
      type: textOf(acl, "acltype").toLowerCase(),
      topic: textOf(acl, "topic"),
      allow: field(acl, "allow") === true,
    }));
  for (const [rule, same] of Map.groupBy(acls, ({ type, topic }) => `${type} ${topic}`)) {
    if (same.length > 1) duplicates.push(`rule ${JSON.stringify(rule)} of role ${JSON.stringify(name)}`);
  }
  return {
    name,
    // Within a role, literal rules take precedence over patterns, whatever their priority.
    acls: acls.toSorted((one, other) => Number(other.type.endsWith("literal")) - Number(one.type.endsWith("literal"))),
    allowsWildcards: field(role, "allowwildcardsubs") !== false,
  };
}

/** The names of roles or groups, by descending priority and then in byte order. */
function inOrder(list: readonly Entry[], key: string): string[] {
  return list
    .toSorted(
      (one, other) =>
        priority(other, -1) - priority(one, -1) ||
        Buffer.compare(Buffer.from(textOf(one, key)), Buffer.from(textOf(other, key))),
    )
    .map((entry) => textOf(entry, key));
}

function hashOf(client: Entry): string | null {
  const [password, salt, iterations] = [
    textOf(client, "password"),
    textOf(client, "salt"),
    field(client, "iterations"),
  ];
  const isComplete = password !== "" && salt !== "" && Number.isInteger(iterations) && Number(iterations) > 0;
  const hash = textOf(client, "encoded_password") || (isComplete ? `$7$${Number(iterations)}$${salt}$${password}` : "");
  // Other characters could add a line to the password file.
  return /^\$[\w$+/=,]+$/.test(hash) ? hash : null;
}

/** The plugin's JSON library ignores the case of keys. */
function field(entry: Entry, name: string): unknown {
  const wanted = name.toLowerCase();
  return Object.entries(entry).find(([key]) => key.toLowerCase() === wanted)?.[1];
}

function entries(parent: Entry, name: string): Entry[] {
  const value = field(parent, name);
  return Array.isArray(value) ? value.filter(isObject) : [];
}

function textOf(entry: Entry, name: string): string {
  const value = field(entry, name);
  return typeof value === "string" ? value : "";
}

function priority(entry: Entry, fallback: number): number {
  const value = field(entry, "priority");
  return typeof value === "number" ? Math.trunc(value) : fallback;
}
