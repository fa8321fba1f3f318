/** Revokes a credential of every source, on a broker with one shard and a broker with two, which share the sources. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pause, systemClock } from "../../../src/foundation/base/mod.ts";
import type { ConfigSettings } from "../../../src/foundation/config/mod.ts";
import { makeApiKey, startAdmin } from "../../../src/admin/http/mod.ts";
import { type RawClient, type Target, temporaryFolder } from "../../kit/mod.ts";
import { passwordLine } from "./password-file.ts";
import { replace, type Source, sources } from "./revocation-sources.ts";
import { type RunningBroker, startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

/** Added to each promised time, for a busy machine. */
const slackSeconds = 15;

/** The clients of one source on one broker. */
interface Row {
  readonly name: string;
  readonly source: Source;
  readonly target: Target;
  /** Several, so that each shard is likely to have one. */
  readonly revoked: readonly RawClient[];
  readonly bystander: RawClient;
}

function settingsOf(all: readonly Source[], shards: number): ConfigSettings {
  const authenticators = all.flatMap(({ authenticators: entries = [{ anyone: {} }] }, row) =>
    entries.map((entry, index) => ({ ...entry, name: `row${row}.${index}` })),
  );
  const listenersOf = (wantsTls: boolean): { readonly addr: string }[] =>
    all.flatMap(({ listener, isTls = false }, row) => {
      const names = authenticators.map(({ name }) => name).filter((name) => name.startsWith(`row${row}.`));
      return isTls === wantsTls ? [{ name: `row${row}`, addr: "127.0.0.1:0", authenticators: names, ...listener }] : [];
    });
  return {
    shards,
    // The two brokers also cover both implementations of TLS.
    ...(shards === 1 ? { transport: "node" } : {}),
    auth: { enable: true, recheck_seconds: 1 },
    authenticators,
    listeners: { mqtt: listenersOf(false), mqtts: listenersOf(true) },
  };
}

async function connectRow(broker: RunningBroker, name: string, source: Source, row: number): Promise<Row> {
  const port = broker.broker.listeners.find((listener) => listener.name === `row${row}`)?.port ?? 0;
  const target: Target = { host: broker.host, port, adopt: (client) => broker.adopt(client) };
  const revoked = await Promise.all(Array.from({ length: 5 }, () => source.connect(target, "ann")));
  const bystander = await source.connect(target, "bob");
  return { name: `${broker.config.shards} shards: ${name}`, source, target, revoked, bystander };
}

/** Resolves when rechecks have failed for longer than one interval, so that every client has had its turn. */
async function awaitFailedRechecks({ broker }: RunningBroker): Promise<void> {
  const failures = async (): Promise<number> => (await broker.stats()).authentication.callOutFailures;
  await broker.reload();
  // Five sources look up six clients each, and the SQL sources share the lookups of a user.
  const wanted = (await failures()) + 2 * (3 * 2 + 2 * 6);
  while ((await failures()) < wanted) await pause(systemClock, 100);
}

async function expectRevoked({ source, target, revoked, bystander }: Row): Promise<void> {
  const within = (source.seconds + slackSeconds) * 1000;
  for (const { reasonCode } of await Promise.all(revoked.map((client) => client.take("disconnect", { within })))) {
    assert.equal(reasonCode, 0x87);
  }
  for (const client of revoked) assert.deepEqual(await client.expectClosed(), []);
  await bystander.ping();
  await (await source.connect(target, "bob")).ping();
}

scenario(
  "revoking a credential ends its connections, and a failing source ends none",
  async (context) => {
    await using stack = new AsyncDisposableStack();
    const names = Object.keys(sources);
    const all: Source[] = [];
    for (const open of Object.values(sources)) all.push(await open(stack));
    const brokers: RunningBroker[] = [];
    const rows: Row[] = [];
    for (const shards of [1, 2]) {
      const broker = stack.use(await startRunningBroker(settingsOf(all, shards)));
      brokers.push(broker);
      for (const [row, source] of all.entries()) rows.push(await connectRow(broker, names[row] ?? "", source, row));
    }
    const pingAll = async (): Promise<void> => {
      for (const { name, revoked, bystander } of rows) {
        await assert.doesNotReject(Promise.all([...revoked, bystander].map((client) => client.ping())), name);
      }
    };
    // The next phase takes long enough for any disconnect to show.
    for (const source of all) await source.fail("cut off");
    await Promise.all(brokers.map(({ broker }) => broker.reload()));
    await context.test("no client is disconnected while files are cut off", pingAll);
    for (const fault of ["empty", "unreadable"] as const) {
      for (const source of all) await source.fail(fault);
      await Promise.all(brokers.map(awaitFailedRechecks));
      await context.test(`no client is disconnected while files are ${fault} and servers are down`, pingAll);
    }
    await Promise.all(all.map(async (source) => source.revoke()));
    // All rows wait at the same time, so that each row's time counts from the revocation.
    const results = await Promise.allSettled(rows.map(expectRevoked));
    for (const [index, result] of results.entries()) {
      await context.test(rows[index]?.name, () => assert.ifError(result.status === "rejected" ? result.reason : null));
    }
    for (const { broker } of brokers)
      assert.equal((await broker.stats()).statistics.connectionsRevoked, all.length * 5);
  },
  { within: 240_000 },
);

for (const shards of [1, 2]) {
  scenario(`${shards} shards: the event stream of a revoked API key or dashboard login ends`, async () => {
    const folder = temporaryFolder("accounts");
    const [keys_file, users_file] = [join(folder, "keys"), join(folder, "users")];
    const keys = { ann: makeApiKey("ann", "admin"), bob: makeApiKey("bob", "admin") };
    const login = (name: string): string => `${passwordLine(`${name}:admin`, "pw", "sha256")}\n`;
    writeFileSync(keys_file, `${keys.ann.line}\n${keys.bob.line}\n`);
    writeFileSync(users_file, login("ann") + login("bob"));
    const addr = "127.0.0.1:0";
    await using running = await startRunningBroker({
      shards,
      listeners: { mqtt: { addr }, http: { addr, keys_file, users_file } },
    });
    const { broker, config } = running;
    assert.ok(config.listeners.http !== null);
    const admin = await startAdmin({ listener: config.listeners.http, broker, nodeId: "n", version: "0" });
    await using _ = { [Symbol.asyncDispose]: () => admin.stop() };
    const url = `http://${admin.address}/api/v1`;
    const streamsOf = async (userName: "ann" | "bob"): Promise<Promise<string>[]> => {
      const body = JSON.stringify({ userName, password: "pw" });
      const json = { "content-type": "application/json", "x-akasa-dashboard": "1" };
      const session = await fetch(`${url}/session`, { method: "POST", headers: json, body });
      const cookie = session.headers
        .getSetCookie()
        .map((one) => one.split(";")[0])
        .join("; ");
      const opened = [{ cookie }, { authorization: `Bearer ${keys[userName].key}` }].map((headers) =>
        fetch(`${url}/events`, { headers }),
      );
      const responses = await Promise.all(opened);
      assert.deepEqual(
        responses.map(({ status }) => status),
        [200, 200],
      );
      return responses.map((response) => response.text());
    };
    const [ann, bob] = [await streamsOf("ann"), await streamsOf("bob")];
    replace(keys_file, `${keys.bob.line}\n`);
    replace(users_file, login("bob"));
    await Promise.all(ann);
    await admin.stop();
    for (const text of await Promise.all(bob)) assert.match(text, /event: stopping/);
  });
}
