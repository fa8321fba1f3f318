// The subscriptions of a session from 0.8.0, which did not store who made them, after a change of the user's rights.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { encodeLastConnection, unknownConnection } from "../../../src/storage/store/mod.ts";
import { akasaMain } from "../../kit/akasa-main.ts";
import type { ConfigOverrides } from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";
import { scenario } from "../kit/scenario.ts";
import { ClosedSite, persistent } from "./closed-site.ts";

const session = { ...persistent, clientId: "c" };
const autoSubscribe = [{ module: "akasa:auto-subscribe", options: { subscriptions: [{ filter: "made", qos: 1 }] } }];
const forNewSessions = `async afterConnect({ client, sessionPresent }, broker) {
  await new Promise((resolve) => setImmediate(resolve));
  if (!sessionPresent) await broker.subscribeClient(client.id, "made", { qos: 1 });
}`;
const denyingHook = `authorizeSubscribe: () => false`;

/** Stores the session `c` as 0.8.0 did, with subscriptions to `own` and `made`. */
function importSession(site: ClosedSite): void {
  const lastConnection = encodeLastConnection({ ...unknownConnection, userName: "ann", listener: "mqtt" });
  const times = { expirySeconds: 3600, offlineSince: Date.now(), sentTo: 0, receiveMaximum: 0 };
  const lines = [
    { kind: "akasa-export", version: 1 },
    { kind: "session", clientId: "c", ...times, lastConnection },
    ...["own", "made"].map((filter) => ({ kind: "subscription", clientId: "c", filter, options: 1, identifier: 0 })),
    { kind: "end" },
  ];
  const input = lines.map((line) => `${JSON.stringify(line)}\n`).join("");
  execFileSync(process.execPath, [akasaMain, "import", join(site.folder, "data")], { input, stdio: "pipe" });
}

function open(site: ClosedSite, rules: string, hooks: string, settings: ConfigOverrides = {}): Promise<void> {
  return site.open({ ...settings, acl: { file: site.write("acl", rules) } }, ["ann"], `{ ${hooks} }`);
}

/** Publishes to both topics before and after a resume, and returns the topics that the client receives. */
async function resume(site: ClosedSite, count: number): Promise<string> {
  const publish = async (): Promise<void> => {
    for (const topic of ["own", "made"]) await site.broker.publish({ topic, payload: "1", qos: 1 });
  };
  await publish();
  const resumed = await site.logIn("ann", session);
  await publish();
  const messages = await resumed.receive(count);
  await resumed.client.endAsync();
  return messages.map(({ topic }) => topic).join(" ");
}

async function deniedFilters(site: ClosedSite): Promise<string[]> {
  const { items } = await site.broker.call("losses", {});
  return items.flatMap(({ samples }) => samples.map(({ topic }) => topic)).toSorted();
}

for (const shards of [1, 2]) {
  for (const [maker, hook, hooks] of [
    ["akasa:auto-subscribe", "", autoSubscribe],
    ["a hook for new sessions", forNewSessions, []],
  ] as const) {
    for (const [denial, rules, denying] of [
      ["a rule", "deny subscribe #\nallow receive #\n", ""],
      ["a hook", "allow all #\n", `${denyingHook},`],
    ] as const) {
      scenario(`${denial} removes an own subscription, and spares ${maker} (shards: ${shards})`, async () => {
        await using site = new ClosedSite();
        importSession(site);
        for (let starts = 0; starts < 2; starts++) {
          await open(site, rules, denying + hook, { shards, hooks: [...hooks] });
          assert.equal(await resume(site, 2), "made made");
          assert.deepEqual(await deniedFilters(site), ["own"]);
          await site.broker.stop();
        }
      });
    }
  }
}

for (const [name, hook] of [
  ["an afterConnect hook throws", `afterConnect() { throw new Error("down"); }`],
  ["an afterConnect hook rejects", `async afterConnect() { throw new Error("down"); }`],
  ["a sessionCreated hook may have made it", "afterConnect() {}, sessionCreated() {}"],
] as const) {
  scenario(`a denied subscription of unknown origin stays and is reported if ${name}`, async () => {
    await using site = new ClosedSite();
    importSession(site);
    await open(site, "allow all #\n", `${denyingHook}, ${hook}`);
    assert.equal(await resume(site, 4), "own made own made");
    assert.deepEqual(await deniedFilters(site), ["made", "own"]);
    assert.match(await site.problems(), /client c subscribes to (own|made); a hook denies it/);
    await site.broker.stop();
    await open(site, "allow all #\n", `${denyingHook}, ${forNewSessions}`);
    assert.equal(await resume(site, 2), "made made");
  });
}

scenario("a missing allow rule removes no subscription, and only the client's own is reported", async () => {
  await using site = new ClosedSite();
  importSession(site);
  await open(site, "allow receive #\n", forNewSessions);
  assert.equal(await resume(site, 4), "own made own made");
  assert.deepEqual(await deniedFilters(site), ["own"]);
});

scenario("hooks see a permitted session as present, and a later denial is announced and reported", async () => {
  await using site = new ClosedSite();
  importSession(site);
  await open(site, "allow all #\n", forNewSessions);
  await site.logIn("ann", session);
  const text = "deny subscribe #\nallow all #\n";
  assert.equal((await site.broker.call("accessCutOffs", { text })).total, 2);
  site.write("acl", text);
  while ((await deniedFilters(site)).length === 0) await pollInterval();
  assert.deepEqual(await deniedFilters(site), ["made", "own"]);
});
