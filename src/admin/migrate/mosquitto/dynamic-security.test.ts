import assert from "node:assert/strict";
import { pbkdf2Sync } from "node:crypto";
import { existsSync } from "node:fs";
import { chmod, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";

import fc from "fast-check";

import { startMosquitto } from "../../../../test/kit/mosquitto.ts";
import { RawClient, type Target } from "../../../../test/kit/raw-client.ts";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { explain, parseRules, type RuleSet, type Subject } from "../../../security/authorization/mod.ts";
import { parseFilter, topicName } from "../../../foundation/protocol/mod.ts";
import { convertDynamicSecurity } from "./dynamic-security.ts";

const plugin = "/usr/lib/x86_64-linux-gnu/mosquitto_dynamic_security.so";
const seed = 20_261_221;
const files = 10;

const topics = ["a", "b", "a/b", "a/b/c", "b/a", "b/b", "c"];
const filters = ["#", "+", "a/#", "a/+", "a/b", "+/b", "b/a", "a/b/#", "+/b/#", "$SYS/#", "$SYS/broker/+"];
const users = ["ann", "bob", "carl"];

const priority = fc.option(fc.integer({ min: -2, max: 3 }), { nil: undefined });
const pattern = fc.constantFrom(...filters, ...topics);
const acl = fc.record({
  acltype: fc.constantFrom("publishClientSend", "publishClientReceive", "subscribePattern"),
  topic: pattern,
  priority: fc.integer({ min: -2, max: 3 }),
  allow: fc.boolean(),
});
const literal = fc.record({
  acltype: fc.constant("subscribeLiteral"),
  topic: fc.constantFrom(...topics),
  priority: fc.constant(0),
  allow: fc.boolean(),
});
const role = fc.uniqueArray(fc.oneof({ weight: 5, arbitrary: acl }, literal), {
  maxLength: 6,
  selector: ({ acltype, topic }) => `${acltype} ${topic}`,
});
const roleNames = ["one", "two", "three", "four"];
const held = fc.uniqueArray(fc.record({ rolename: fc.constantFrom(...roleNames), priority }), {
  maxLength: 2,
  selector: ({ rolename }) => rolename,
});
const members = fc.uniqueArray(fc.record({ username: fc.constantFrom(...users), priority }), {
  maxLength: 3,
  selector: ({ username }) => username,
});
const defaults = fc.record({
  publishClientSend: fc.boolean(),
  publishClientReceive: fc.boolean(),
  subscribe: fc.boolean(),
  unsubscribe: fc.constant(true),
});
const settings = fc.record({
  roles: fc.tuple(role, role, role, role),
  held: fc.tuple(held, held, held),
  groups: fc.tuple(fc.tuple(held, members), fc.tuple(held, members)),
  defaults,
});
type Settings = typeof settings extends fc.Arbitrary<infer T> ? T : never;

const salt = Buffer.alloc(12, 7);

/** What the plugin keeps, with a user of our own who may do everything. */
function fileOf({ roles, held: ofUsers, groups, defaults: defaultACLAccess }: Settings): string {
  const root = ["publishClientSend", "publishClientReceive", "subscribePattern"];
  const client = (username: string, own: object): object => {
    const password = pbkdf2Sync(username, salt, 101, 64, "sha512").toString("base64");
    return { username, password, salt: salt.toString("base64"), iterations: 101, roles: own };
  };
  return JSON.stringify({
    defaultACLAccess,
    clients: [...users.map((name, at) => client(name, ofUsers[at] ?? [])), client("root", [{ rolename: "root" }])],
    groups: groups.map(([own, clients], at) => ({ groupname: `group ${at}`, roles: own, clients })),
    anonymousGroup: "group 0",
    roles: [
      ...roles.map((acls, at) => ({ rolename: roleNames[at], acls })),
      { rolename: "root", acls: root.map((acltype) => ({ acltype, topic: "#", allow: true })) },
    ],
  });
}

function matches(filter: string, topic: string): boolean {
  const expression = filter.replace(/\/?#$/, "(/.*)?").replaceAll("+", "[^/]*").replace("$", "\\$");
  return filter === "#" || new RegExp(`^${expression}$`).test(topic);
}

interface Access {
  readonly publish: readonly string[];
  readonly subscribe: readonly string[];
  readonly receive: readonly string[];
}

/** What mosquitto lets the client do. */
async function theirs(broker: Target, root: RawClient, userName: string | null): Promise<Access> {
  const login = userName === null ? {} : { userName, password: userName };
  const connection = await RawClient.connected(broker, 5, { clientId: userName ?? "nobody", ...login });
  const [publish, subscribe]: [string[], string[]] = [[], []];
  for (const name of topics) {
    const { reasonCode } = await connection.publishAcked(name, "x");
    if (reasonCode < 0x80) publish.push(name);
  }
  for (const filter of filters) {
    const { reasonCodes } = await connection.subscribe(filter);
    if ((reasonCodes[0] ?? 0x80) < 0x80) subscribe.push(filter);
  }
  for (const name of topics) await root.publishAcked(name, "x");
  // What was published before it stands before the answer.
  await connection.ping();
  const received = new Set(connection.drain().map((packet) => (packet.type === "publish" ? packet.topic : "")));
  await connection.disconnect();
  return { publish, subscribe, receive: topics.filter((name) => received.has(name)) };
}

function ours(rules: RuleSet, userName: string | null, subscribed: readonly string[]): Access {
  const subject: Subject = { clientId: userName ?? "nobody", userName, groups: [], address: "127.0.0.1", listener: "" };
  const may = (action: "publish" | "receive", name: string): boolean =>
    explain(rules, subject, { action, topic: topicName(name) }, "deny").allowed;
  return {
    publish: topics.filter((name) => may("publish", name)),
    subscribe: filters.filter((filter) => {
      const target = parseFilter(filter) ?? assert.fail(filter);
      return explain(rules, subject, { action: "subscribe", target }, "deny").allowed;
    }),
    receive: topics.filter((name) => subscribed.some((filter) => matches(filter, name)) && may("receive", name)),
  };
}

/** A rule that denies also refuses filters that only overlap with it: then Akasa may be stricter, and says so. */
async function compare(text: string): Promise<void> {
  const folder = temporaryFolder("dynamic-security");
  // Started by root, mosquitto goes on as a user of its own.
  await chmod(folder, 0o755);
  const file = join(folder, "dynamic-security.json");
  await writeFile(file, text, { mode: 0o644 });
  const converted = convertDynamicSecurity(text, file);
  assert.deepEqual(converted.restrictions, []);
  const lines = converted.rules.join("\n");
  const rules = parseRules(lines, file, { format: "auto", fallback: null });
  const isStricter = converted.notes.some((note) => note.includes("overlap"));
  const mosquitto = await startMosquitto([`plugin ${plugin}`, `plugin_opt_config_file ${file}`]);
  const broker: Target = { ...mosquitto, adopt: () => {} };
  try {
    const root = await RawClient.connected(broker, 5, { clientId: "root", userName: "root", password: "root" });
    for (const userName of [...users, null]) {
      const expected = await theirs(broker, root, userName);
      const got = ours(rules, userName, expected.subscribe);
      const subscribe = isStricter
        ? got.subscribe.filter((one) => expected.subscribe.includes(one))
        : expected.subscribe;
      assert.deepEqual(got, { ...expected, subscribe }, `${userName} with\n${text}\n${lines}`);
    }
    root.close();
  } finally {
    await mosquitto.stop();
    await rm(folder, { recursive: true });
  }
}

it(
  `users, groups and roles of mosquitto's dynamic security may do the same here (${files} files, seed ${seed})`,
  { skip: existsSync(plugin) ? false : `${plugin} is not installed (Debian package mosquitto)`, timeout: 120_000 },
  async () => {
    for (const made of fc.sample(settings, { seed, numRuns: files })) await compare(fileOf(made));
  },
);

it("a user whose client identifier ends in * gets no others by it, and one without a whole password has none", () => {
  const whole = { password: "cA==", salt: "cw==", iterations: 9 };
  const clients = [
    { ...whole, username: "ann", clientid: "pump*" },
    { ...whole, username: "bob", iterations: undefined },
  ];
  const { passwords, rules, notes } = convertDynamicSecurity(JSON.stringify({ clients }), "users.json");
  assert.equal(passwords, "ann:$7$9$cw==$cA==\n");
  assert.deepEqual(rules.join("\n").match(/^.* connect .*$/gm), ["deny connect user=ann"]);
  assert.match(notes.join("\n"), /^user=ann .*"pump\*"/);
});

it("the name of a role cannot escape from its comment", () => {
  const acls = [{ acltype: "publishClientSend", topic: "a", allow: true }];
  const roles = [{ rolename: "one\nallow publish #", acls }];
  const { rules } = convertDynamicSecurity(JSON.stringify({ clients: [{ username: "ann", roles }], roles }), "f");
  assert.deepEqual(rules.join("\n").match(/^allow publish .*$/gm), ["allow publish a user=ann"]);
});

it("no rule lists all members of a role, because it would be evaluated for each connection", () => {
  const acls = ["up/%u", "state"].map((topic) => ({ acltype: "publishClientSend", topic, allow: true }));
  const names = Array.from({ length: 1000 }, (_, index) => `device-${index}`);
  const roles = [{ rolename: "device", acls }];
  const clients = names.map((username) => ({ username, roles }));
  const { rules } = convertDynamicSecurity(JSON.stringify({ clients, roles }), "f");
  const lines = rules.filter((line) => line.startsWith("allow publish "));
  assert.ok(lines.every((line) => line.length < 500));
  for (const topic of ["up/%u", "state"]) {
    const ofTopic = lines.filter((line) => line.split(" ")[2] === topic);
    assert.deepEqual(
      ofTopic.flatMap((line) => Array.from(line.matchAll(/user=(\S+)/g), ([, name]) => name)),
      names,
    );
  }
});

describe("dynamic security", () => {
  const convert = (acls: readonly object[], more: object = {}): ReturnType<typeof convertDynamicSecurity> => {
    const roles = [{ rolename: "role", acls }];
    const content = { defaultACLAccess: { unsubscribe: true }, clients: [{ username: "ann", roles }], roles, ...more };
    return convertDynamicSecurity(JSON.stringify(content), "file");
  };
  const rule = (acltype: string, topic: string, effect = "allow"): object => ({
    acltype,
    topic,
    allow: effect === "allow",
  });

  it("reports each rule that Akasa cannot express", () => {
    for (const acls of [
      [rule("subscribePattern", "$share/g/w/#")],
      [rule("subscribeLiteral", "a/#")],
      [rule("subscribeLiteral", "#", "deny")],
      [rule("unsubscribePattern", "a", "deny")],
      [rule("publishClientSend", "a/#/b", "deny")],
      [rule("publishClientSend", "a/%u")],
      [rule("publishClientSend", "a"), rule("publishClientSend", "a", "deny")],
    ]) {
      assert.equal(convert(acls).restrictions.length, 1, JSON.stringify(acls));
    }
  });

  it("reports a default that denies unsubscribing, unless the roles allow it", () => {
    const more = { defaultACLAccess: {} };
    const subscribe = rule("subscribePattern", "a/#");
    assert.equal(convert([subscribe], more).restrictions.length, 1);
    assert.deepEqual(convert([subscribe, rule("unsubscribePattern", "#")], more).restrictions, []);
  });

  it("of mosquitto 2.1 replaces only whole levels, and # covers neither $SYS nor shared subscriptions", () => {
    const acls = [rule("publishClientSend", "a/%u/x%c"), rule("subscribePattern", "#")];
    const { rules, restrictions, allowsSharedSubscriptions } = convert(acls, { changeIndex: 1 });
    assert.deepEqual(
      rules.filter((line) => line.startsWith("allow")),
      ["allow publish a/%u/x%%c user=ann", "allow subscribe # user=ann"],
    );
    assert.deepEqual([restrictions, allowsSharedSubscriptions], [[], false]);
  });
});
