// The real process, on a machine that boots with a wrong clock.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { akasaMain } from "../../kit/akasa-main.ts";
import { machineVariables } from "../../kit/machine-variables.ts";
import { prop, type Property, temporaryFolder } from "../../kit/mod.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { type Feature, Site } from "../compatibility/released-data/site.ts";
import { publish, receive, subscribeOffline, textsOf } from "../compatibility/released-data/traffic.ts";

const day = 86_400_000;
const seconds = 10 * 86_400;
const expiring = { properties: [[prop.messageExpiryInterval, seconds] satisfies Property] };
const shortSession = { properties: [[prop.sessionExpiryInterval, seconds] satisfies Property] };
const warning = /clock jump or unconfirmed downtime/;

/** A broker with one of everything that expires. Its flow is paused until `flow.isPaused` is cleared. */
function openSite(shards: number, flow = { isPaused: true }): Promise<Site> {
  const feature: Feature = {
    name: "expiry",
    since: "cb751d19",
    settings: {
      hooks: [{ module: "akasa:delayed-publish", options: { secondsMax: seconds } }],
      streams: {
        history: { filter: "data", max_age_seconds: seconds },
        recent: { filter: "commands", max_age_seconds: 3600 },
      },
      queues: { jobs: { filter: "data" } },
    },
    flowFiles: ({ webhook }) => ({
      "connections/shop.yaml": { http: { url: webhook.url } },
      "rows.yaml": { from: ["data"], to: { connection: "shop", path: "/rows" }, paused: flow.isPaused },
    }),
    verify: () => Promise.resolve(),
  };
  return Site.open(temporaryFolder("wrong-clock"), { features: [feature], shards, isRecording: false });
}

function boot(site: Site, name: string, aheadMilliseconds: number, bootedAt = Date.now()): Promise<void> {
  return site.start(akasaMain, machineVariables({ boot: name, bootedAt, aheadMilliseconds }));
}

async function fill(site: Site): Promise<void> {
  await subscribeOffline(site, "watcher", "later/#");
  const device = await site.connect("device", shortSession);
  await device.subscribe("data", { qos: 1 });
  await device.disconnect();
  const will = { topic: "later/will", payload: "will", qos: 1 } as const;
  const dying = await site.connect("dying", { will: { ...will, properties: [[prop.willDelayInterval, seconds]] } });
  await dying.cut();
  await publish(site, `$delayed/${seconds}/later/message`, ["delayed"]);
  await publish(site, "data", ["old"], { ...expiring, retain: true });
}

/** Returns what each reader receives first: `old` if the stored message is there, and `new` if it is gone. */
async function firstMessages(site: Site): Promise<string[]> {
  const device = await site.connect("device", shortSession);
  await device.subscribe("data", { qos: 1, retainHandling: 2 });
  const readers = [device];
  for (const filter of ["data", "$stream/history@earliest", "$queue/jobs"]) {
    const reader = await site.connect(`reader-${readers.length}`);
    await reader.subscribe(filter, { qos: 1 });
    readers.push(reader);
  }
  await publish(site, "data", ["new"]);
  return textsOf(await Promise.all(readers.map((reader) => reader.take("publish"))));
}

for (const [days, shards, signal] of [
  [60, 1, "SIGTERM"],
  [-60, 2, "SIGKILL"],
] as const) {
  it(`a boot whose clock is off by ${days} days expires nothing that lasts ten days (${shards} shards, ${signal})`, async () => {
    const flow = { isPaused: true };
    await using site = await openSite(shards, flow);
    await boot(site, "first", 0);
    const from = Date.now();
    await fill(site);
    const until = Date.now();
    await site.stop(signal);
    await boot(site, "wrong", days * day);
    await site.logged(warning);
    await site.stop(signal);

    await boot(site, "right", 0);
    assert.deepEqual(await firstMessages(site), ["old", "old", "old", "old"]);
    const watcher = await site.connect("watcher");
    await publish(site, "later/now", ["now"]);
    assert.deepEqual(textsOf(await receive(watcher, 1)), ["now"]);
    await site.stop("SIGTERM");

    // A fourth boot, half a day later, must not move the time of the message that the flow has queued.
    flow.isPaused = false;
    await boot(site, "later", day / 2);
    await eventually(() => assert.ok(site.webhook.requests.length > 0));
    const [row] = JSON.parse(site.webhook.requests[0]?.body ?? "") as { at: string; payload: string }[];
    const time = new Date(row?.at ?? 0).getTime();
    assert.equal(row?.payload, "old");
    assert.ok(time > from - 1000 && time < until + 1000, `${row.at} is the time of arrival`);
  });
}

it("downtime that the machine's uptime confirms expires everything", async () => {
  await using site = await openSite(1);
  const bootedAt = Date.now();
  await boot(site, "only", 0, bootedAt);
  await fill(site);
  await site.stop("SIGTERM");
  await boot(site, "only", 60 * day, bootedAt - 60 * day);
  assert.deepEqual(await firstMessages(site), ["new", "new", "new", "new"]);
  assert.deepEqual(textsOf(await receive(await site.connect("watcher"), 2)).toSorted(), ["delayed", "will"]);
});

for (const [shards, signal] of [
  [1, "SIGKILL"],
  [2, "SIGTERM"],
] as const) {
  it(`a command expires while the machine is off for a night (${shards} shards, ${signal})`, async () => {
    await using site = await openSite(shards);
    await boot(site, "evening", 0);
    await subscribeOffline(site, "door", "commands");
    await publish(site, "commands", ["open"], { properties: [[prop.messageExpiryInterval, 60]] });
    await publish(site, "commands", ["report"]);
    await site.stop(signal);
    await boot(site, "morning", day / 2);
    assert.deepEqual(textsOf(await receive(await site.connect("door"), 1)), ["report"]);
  });
}

for (const [shards, signal] of [
  [1, "SIGTERM"],
  [2, "SIGKILL"],
] as const) {
  it(`an outage counts when the clock is set after the start (${shards} shards, ${signal})`, async () => {
    await using site = await openSite(shards);
    const hour = { properties: [[prop.messageExpiryInterval, 3600] satisfies Property] };
    const bootedAt = Date.now();
    await boot(site, "before", 0, bootedAt);
    await subscribeOffline(site, "door", "commands");
    await subscribeOffline(site, "watcher", "later/#");
    const will = { topic: "later/will", payload: "will", qos: 1 } as const;
    const dying = await site.connect("dying", { will: { ...will, properties: [[prop.willDelayInterval, 3600]] } });
    await dying.disconnect({ reasonCode: 4 });
    // Nothing acknowledges a DISCONNECT. If a kill loses it, the will's delay rightly begins at the next start.
    await site.stop("SIGTERM");
    await boot(site, "before", 0, bootedAt);
    await publish(site, "$delayed/3600/later/message", ["delayed"]);
    await publish(site, "commands", ["open"], { ...hour, retain: true });
    await site.stop(signal);

    const stepFile = join(temporaryFolder("clock-step"), "milliseconds");
    writeFileSync(stepFile, "0");
    const machine = machineVariables({ boot: "after", bootedAt: Date.now() });
    await site.start(akasaMain, [...machine, `TEST_CLOCK_STEP_FILE=${stepFile}`]);
    await publish(site, "commands", ["since the boot"], hour);
    writeFileSync(stepFile, String(day / 12));
    assert.deepEqual(textsOf(await receive(await site.connect("watcher"), 2)).toSorted(), ["delayed", "will"]);
    assert.deepEqual(textsOf(await receive(await site.connect("door"), 1)), ["since the boot"]);
    const newcomer = await site.connect("newcomer");
    await newcomer.subscribe("commands", { qos: 1 });
    await publish(site, "commands", ["live"]);
    assert.deepEqual(textsOf(await receive(newcomer, 1)), ["live"]);
    await newcomer.subscribe("$stream/recent@earliest", { qos: 1 });
    assert.deepEqual(textsOf(await receive(newcomer, 1)), ["since the boot"]);
  });
}
