// For each quota and shared limit: an offender exceeds it, and the clients beside it notice nothing.
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { TenantQuotasConfig } from "../../../src/foundation/config/mod.ts";
import { RawClient } from "../../kit/mod.ts";
import { until } from "../flows/bridge-site.ts";
import { type TenantSite, tenantSite } from "./tenant-site.ts";

const quotaExceeded = 0x97;
const copy = { topic: "'copy/' + topic" };
const flows = {
  refusing: { from: ["refusing/#"], paused: true, queue: { when_full: "refuse" }, to: copy },
  dropping: { from: ["dropping/#"], paused: true, queue: { when_full: "drop_newest" }, to: copy },
  small: { from: ["small/#"], paused: true, queue: { messages: 20, when_full: "refuse" }, to: copy },
  lossy: { from: ["lossy/#"], paused: true, queue: { messages: 20, when_full: "drop_newest" }, to: copy },
  letters: { from: ["letters/#"], steps: [{ decode: "json" }], to: copy },
  few: { from: ["few/#"], steps: [{ decode: "json" }], dead_letters: { messages: 20 }, to: copy },
  copying: { from: ["copying/#"], to: copy },
};

interface Offender {
  readonly site: TenantSite;
  readonly tenant: string;
  readonly client: RawClient;
}

interface Row {
  readonly name: string;
  readonly quotas: TenantQuotasConfig;
  /** Uses the resource once. Returns false if the broker has refused. */
  readonly use: (offender: Offender, index: number) => Promise<boolean>;
  /** How much of the resource the tenant holds, in uses. */
  readonly held: (offender: Offender) => Promise<number>;
  /** True if the excess is accepted, and then counted as dropped. */
  readonly drops?: true;
}

function publishing(prefix: string, retain = false): Row["use"] {
  return async ({ client }, index) => {
    const { reasonCode } = await client.publishAcked(`${prefix}/${1000 + index}`, "not JSON", { retain });
    assert.ok(reasonCode < 0x80 || reasonCode === quotaExceeded, `reason code ${reasonCode}`);
    return reasonCode !== quotaExceeded;
  };
}

const subscribing: Row["use"] = async ({ client }, index) =>
  (await client.subscribe(`filter/${1000 + index}`)).reasonCodes[0] !== quotaExceeded;

function gauge(name: "delayedMessages" | "retainedMessages" | "deadLetters" | "streams"): Row["held"] {
  return async ({ site, tenant }) => (await site.report(tenant))[name];
}

/** The well-behaved client has one subscription. */
const subscriptions: Row["held"] = async ({ site, tenant }) => (await site.report(tenant)).subscriptions - 1;

function queuedIn(flow: string): Row["held"] {
  return async ({ site }) =>
    (await site.admin.broker.call("flows", null)).find(({ name }) => name === flow)?.queuedMessages ?? 0;
}

const rows: readonly Row[] = [
  { name: "max_subscriptions", quotas: { max_subscriptions: 5 }, use: subscribing, held: subscriptions },
  { name: "max_subscription_bytes", quotas: { max_subscription_bytes: 50 }, use: subscribing, held: subscriptions },
  {
    name: "max_will_bytes",
    quotas: { max_will_bytes: 5000 },
    async use({ site, tenant }) {
      const client = await RawClient.open(site.admin, 5);
      const outcome = await client.tryConnect({
        userName: tenant,
        will: { topic: "w", payload: "x".repeat(1000) },
      });
      return outcome !== "closed";
    },
    held: async ({ site, tenant }) => (await site.report(tenant)).clients - 2,
  },
  {
    name: "max_retained_messages",
    quotas: { max_retained_messages: 5 },
    use: publishing("state", true),
    held: gauge("retainedMessages"),
  },
  {
    name: "max_delayed_messages",
    quotas: { max_delayed_messages: 3 },
    use: publishing("$delayed/900"),
    held: gauge("delayedMessages"),
  },
  { name: "the delayed messages of all", quotas: {}, use: publishing("$delayed/900"), held: gauge("delayedMessages") },
  {
    name: "max_flow_bytes in a refusing flow",
    quotas: { max_flow_bytes: 2000 },
    use: publishing("refusing"),
    held: queuedIn("refusing"),
  },
  {
    name: "max_flow_bytes in a dropping flow",
    quotas: { max_flow_bytes: 2000 },
    use: publishing("dropping"),
    held: queuedIn("dropping"),
    drops: true,
  },
  { name: "the queue of a refusing flow", quotas: {}, use: publishing("small"), held: queuedIn("small") },
  { name: "the queue of a dropping flow", quotas: {}, use: publishing("lossy"), held: queuedIn("lossy"), drops: true },
  {
    name: "max_dead_letters",
    quotas: { max_dead_letters: 5 },
    use: publishing("letters"),
    held: gauge("deadLetters"),
    drops: true,
  },
  {
    name: "max_dead_letter_bytes",
    quotas: { max_dead_letter_bytes: 1000 },
    use: publishing("letters"),
    held: gauge("deadLetters"),
    drops: true,
  },
  { name: "the dead letters of a flow", quotas: {}, use: publishing("few"), held: gauge("deadLetters"), drops: true },
  {
    name: "max_streams",
    quotas: { max_streams: 2 },
    use: async ({ site, tenant }, index) =>
      (await site.request(`PUT /streams/s${index}?tenant=${tenant}`, { body: { filter: "kept/#" } })).ok,
    held: gauge("streams"),
  },
];

const tenants = {
  ...Object.fromEntries(rows.map(({ quotas }, index) => [`offender${index}`, quotas])),
  full: { max_retained_messages: 1 },
  fast: { messages_per_second: 1 },
};

for (const shards of [1, 2]) {
  describe(`with ${shards} shard${shards === 1 ? "" : "s"}`, () => {
    let site: TenantSite;
    before(async () => {
      site = await tenantSite(flows, ["fast"], { shards, tenants })();
    });
    after(() => site[Symbol.asyncDispose]());

    for (const [index, { name, use, held, drops }] of rows.entries()) {
      it(`a tenant that exceeds ${name} harms no other client`, async () => {
        const [tenant, other] = [`offender${index}`, `other${index}`];
        const [client, neighbor, outsider] = [
          await site.connect(tenant),
          await site.connect(tenant),
          await site.connect(other),
        ];
        for (const bystander of [neighbor, outsider]) await bystander.subscribe("news", { qos: 1 });
        const offender = { site, tenant, client };
        let [attempts, accepted] = [0, 0];
        await until("the limit is reached", async () => {
          if (await use(offender, attempts++)) accepted++;
          return drops === true ? attempts === 30 : accepted < attempts;
        });
        assert.ok(accepted > 0);
        await until("every accepted use is held or counted as dropped", async () => {
          const dropped = drops === true ? (await site.report(tenant)).messagesDropped : 0;
          return (await held(offender)) + dropped === accepted && (drops !== true || dropped > 0);
        });
        const ofOther = { site, tenant: other, client: outsider };
        const heldBefore = await held(ofOther);
        assert.equal(await use(ofOther, 0), true);
        await until("the other tenant's use is held", async () => (await held(ofOther)) === heldBefore + 1);
        for (const [publisher, bystander] of [
          [client, neighbor],
          [outsider, outsider],
        ] as const) {
          await publisher.publishAcked("news", "still here");
          assert.equal((await bystander.receive()).payload.toString(), "still here");
        }
      });
    }

    it("a flow's message that exceeds its tenant's quota becomes a dead letter, and the flow continues", async () => {
      const [full, outsider] = [await site.connect("full"), await site.connect("outsider")];
      await outsider.subscribe("copy/#", { qos: 1 });
      await full.publishAcked("copying/a", "x", { retain: true });
      await outsider.publishAcked("copying/a", "copied");
      assert.equal((await outsider.receive()).payload.toString(), "copied");
      await until("it is a dead letter", async () => (await site.report("full")).deadLetters === 1);
    });

    it("the API refuses a whole batch that is far beyond its tenant's rate", async () => {
      const body = Array.from({ length: 500 }, () => ({ topic: "a" }));
      assert.equal((await site.request("POST /messages", { tenant: "fast", body })).status, 429);
      assert.equal((await site.request("POST /messages", { body })).status, 200);
      assert.equal((await site.report("fast")).messagesReceived, 0);
    });

    it("the API publishes a batch at its tenant's rate, and refuses further batches meanwhile", async () => {
      const body = Array.from({ length: 4 }, () => ({ topic: "a" }));
      const start = performance.now();
      const responses = await Promise.all([1, 2].map(() => site.request("POST /messages", { tenant: "fast", body })));
      assert.deepEqual(new Set(responses.map(({ status }) => status)), new Set([200, 429]));
      assert.ok(performance.now() - start >= 3000);
      assert.equal((await site.report("fast")).messagesReceived, 4);
    });
  });
}
