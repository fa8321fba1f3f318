// A property test: every tenant must get exactly the packets that it would get on a broker of its own.
import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../foundation/base/mod.ts";
import { autoSubscribe, delayedPublish, topicRewrite } from "../../../processing/builtins/mod.ts";
import type { Hooks } from "../../../mqtt/hooks/mod.ts";
import type { Qos } from "../../../foundation/protocol/mod.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { MemoryCluster } from "../../../../test/fixtures/shard/memory-cluster.ts";
import { tenantLogin } from "../../../../test/fixtures/shard/tenant-login.ts";

/** One name begins with the other. Null: clients without a tenant. */
const tenants = ["a", "ab", null] as const;
type TenantName = (typeof tenants)[number];

const forged = ["$akasa-tenant/a/x", "$akasa-tenant/ab/x", "$akasa-dollar/a/$x/y"];
const clientIds = ["c", "d", "$c", "b/c", "$akasa-tenant/a/c"];
const plainTopics = ["x", "x", "x/y", "b/x", "/x", "$x/y", "$SYS/x", "$SYS/broker/connection/c/state", "cmd/c"];
const topics = [...plainTopics, ...plainTopics, ...forged].flatMap((topic) => [
  topic,
  topic,
  `$delayed/1/${topic}`,
  `to/${topic}`,
]);
const plainFilters = ["#", "#", "+", "+/#", "x", "x/#", "+/y", "$x/#", "$SYS/#", "+/+/#"];
const filters = [...plainFilters, ...forged, "$akasa-tenant/#", "$akasa-tenant/+/#", "$akasa-dollar/#"].flatMap(
  (filter) => [filter, filter, `$share/g/${filter}`, `to/${filter}`],
);

const hooks: readonly Hooks[] = [
  tenantLogin,
  topicRewrite({ rules: [{ filter: "to/#", pattern: "to/(.+)", to: "$1" }] }),
  delayedPublish(),
  autoSubscribe({ subscriptions: [{ filter: "cmd/%c", qos: 1 }] }),
];

/** The connections of one tenant, by seat. */
type Seats = Map<number, MemoryClient>;

interface Step {
  /** Undefined: time passes for everyone. */
  readonly tenant: TenantName | undefined;
  readonly run: (cluster: MemoryCluster, seats: Seats, userName: string | null) => void;
}

function randomStep(random: SeededRandom, number: number): Step {
  const pick = <Item>(items: readonly Item[]): Item => items[random.below(items.length)] as Item;
  const [tenant, seat, shard, kind] = [pick(tenants), random.below(3), random.below(2), random.below(20)];
  const [clientId, topic, filter, qos] = [pick(clientIds), pick(topics), pick(filters), pick<Qos>([0, 1, 1])];
  const [flag, other, alias] = [random.below(2) === 0, random.below(3) === 0, 1 + random.below(2)];
  const payload = Buffer.from(random.below(8) === 0 ? "" : `message ${number}`);
  if (kind === 0) return { tenant: undefined, run: ({ clock }) => clock.advance(1500) };
  const will = {
    topic: pick([...plainTopics, ...forged]),
    payload,
    qos,
    retain: other,
    properties: { willDelayInterval: alias - 1 },
  };
  const responseTopic = pick(forged);
  const run: Step["run"] = (cluster, seats, userName) => {
    const client = seats.get(seat);
    if (client === undefined || client.closed) {
      const fresh = cluster.stream(shard);
      const properties = { sessionExpiryInterval: kind % 2 === 0 ? 3 : 1000, topicAliasMaximum: 2 };
      fresh.connect(clientId, { userName, cleanStart: other, will: flag ? will : null, properties });
      seats.set(seat, fresh);
    } else if (kind <= 2) {
      if (flag) client.disconnect();
      client.peer.end();
      seats.delete(seat);
    } else if (kind <= 7) client.subscribe(filter, { qos, noLocal: other && !filter.startsWith("$share/") });
    else if (kind === 8) client.unsubscribe(filter);
    else if (kind <= 10) {
      client.publish(topic, payload, { qos, properties: { topicAlias: alias } });
      client.publish("", payload, { qos, retain: flag, properties: { topicAlias: alias } });
    } else client.publish(topic, payload, { qos, retain: other, properties: flag ? { responseTopic } : {} });
  };
  return { tenant, run };
}

/** Runs the steps of the given tenants, and returns what each of them received. */
async function transcripts(
  steps: readonly Step[],
  shards: number,
  logins: ReadonlyMap<TenantName, string | null>,
): Promise<Map<TenantName, string[]>> {
  await using cluster = new MemoryCluster({
    shards,
    seed: 1,
    settings: { shared_subscription_mode: "round_robin", send_topic_aliases: true },
  });
  for (const shard of cluster.shards) {
    shard.hooks.use(hooks.map((module, index) => ({ name: String(index), hooks: module })));
    shard.delayed.start();
  }
  const states = new Map(
    [...logins.keys()].map((tenant) => [tenant, { seats: new Map() as Seats, lines: [] as string[] }]),
  );
  for (const [number, { tenant, run }] of steps.entries()) {
    if (tenant !== undefined && !logins.has(tenant)) continue;
    run(cluster, states.get(tenant ?? null)?.seats ?? new Map(), logins.get(tenant ?? null) ?? null);
    await cluster.settled();
    for (const { seats, lines } of states.values()) {
      for (const [seat, client] of seats) {
        for (const packet of client.take()) {
          lines.push(`step ${number}, seat ${seat}: ${JSON.stringify(packet)}`);
          if (packet.type === "publish" && packet.qos === 1 && !client.closed) client.answer("puback", packet.packetId);
        }
      }
    }
    await cluster.settled();
  }
  return new Map(Array.from(states, ([tenant, { lines }]) => [tenant, lines]));
}

const firstSeed = Number(process.env["TEST_SEED"] ?? 1);
for (let seed = firstSeed; seed < firstSeed + Number(process.env["TEST_RUNS"] ?? 2); seed++) {
  const shards = 1 + (seed % 2);
  test(`tenants and clients without a tenant cannot observe each other (seed ${seed}, shards: ${shards})`, async () => {
    const random = new SeededRandom(seed);
    const steps = Array.from({ length: 600 }, (_, number) => randomStep(random, number));
    const together = await transcripts(steps, shards, new Map(tenants.map((tenant) => [tenant, tenant])));
    for (const tenant of tenants) {
      const alone = (await transcripts(steps, shards, new Map([[tenant, null]]))).get(tenant) ?? [];
      assert.ok(alone.filter((line) => line.includes('"publish"')).length > 5, "too few deliveries to compare");
      assert.deepEqual(together.get(tenant), alone, `tenant ${tenant}`);
    }
  });
}
