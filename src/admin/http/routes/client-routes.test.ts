import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { startTestApi, type TestApi } from "../../../../test/kit/api-under-test.ts";
import { type ConnectOptions, prop, RawClient, temporaryFolder } from "../../../../test/kit/mod.ts";
import { nextTurn } from "../../../foundation/base/mod.ts";
import type { ConfigSettings } from "../../../foundation/config/mod.ts";
import { hashPassword, insertUser } from "../../../security/authentication/mod.ts";
import type { ApiSchemas } from "../api-types.ts";

type Client = ApiSchemas["Client"];

const persistent: ConnectOptions = { cleanStart: false, properties: [[prop.sessionExpiryInterval, 3600]] };
const tablet = { userName: "tablet", password: "correct horse" };

/** Starts a broker that has the user `tablet`. */
function start(settings: ConfigSettings, allow_anonymous = true): Promise<TestApi> {
  const password_file = join(temporaryFolder("clients"), "passwords");
  const entry = hashPassword(Buffer.from(tablet.password), { kind: "digest", digest: "sha256" });
  insertUser(password_file, { userName: tablet.userName, entry, mode: "create" });
  return startTestApi({ auth: { enable: true, allow_anonymous, password_file }, ...settings });
}

async function list<Item = Client>(api: TestApi, path: string): Promise<readonly Item[]> {
  return (await api.json(path))["items"] as readonly Item[];
}

/** Polls a list until it has the expected length. */
async function listOf<Item = Client>(api: TestApi, path: string, length: number): Promise<readonly Item[]> {
  for (let attempt = 0; attempt < 5000; attempt++) {
    const items = await list<Item>(api, path);
    if (items.length === length) return items;
    await nextTurn();
  }
  return assert.fail(`${path} does not have ${length} items`);
}

async function leave(api: TestApi, clientId: string, options: ConnectOptions = {}): Promise<void> {
  const client = await RawClient.connected(api.admin, 5, { ...persistent, clientId, ...options });
  await client.subscribe(`to/${clientId}`, { qos: 1 });
  await client.disconnect();
  await listOf(api, `/clients?state=offline&search=${clientId}`, 1);
}

async function explain(api: TestApi, body: object): Promise<ApiSchemas["Explanation"]> {
  const response = await api.request("/explain", { method: "POST", body: { action: "connect", ...body } });
  return (await response.json()) as ApiSchemas["Explanation"];
}

async function end(api: TestApi, body: object): Promise<ApiSchemas["EndedSessions"]> {
  return (await (
    await api.request("/offline-sessions/end", { method: "POST", body })
  ).json()) as ApiSchemas["EndedSessions"];
}

for (const shards of [1, 2]) {
  describe(`the client routes with ${shards} shards`, () => {
    it("keep the user, counters and disconnect reason of an offline session across a restart", async () => {
      const settings = {
        shards,
        durability: "local",
        data_dir: temporaryFolder("clients-data"),
        node_id: "n1",
      } as const;
      let before: readonly Client[];
      {
        await using api = await start(settings);
        // The session moves between the shards.
        for (let round = 0; round < 4; round++) await leave(api, "t1", tablet);
        const client = await RawClient.connected(api.admin, 5, {
          ...persistent,
          ...tablet,
          clientId: "t1",
          keepAlive: 45,
        });
        await client.publishAcked("to/t1", "12345");
        await client.receive();
        await api.request("/clients/t1?reason=maintenance", { method: "DELETE" });
        before = await listOf(api, "/clients?userName=tablet&state=offline", 1);
      }
      await using api = await start({ ...settings, shards: 3 - shards });
      const [client = assert.fail("no session")] = await list(api, "/clients?userName=tablet");
      const { node, keepAliveSeconds, protocolVersion, messagesIn, bytesIn, messagesOut, bytesOut } = client;
      assert.deepEqual(
        [node, keepAliveSeconds, protocolVersion, messagesIn, bytesIn, messagesOut, bytesOut],
        ["n1", 45, 5, 1, 5, 1, 5],
      );
      assert.deepEqual(
        [client.disconnectCause, client.disconnectReasonCode, client.disconnectReason],
        ["kicked", 0x98, "an operator or hook disconnected the client: maintenance"],
      );
      assert.match(client.lastAddress ?? "", /^127\.0\.0\.1:\d+$/);
      assert.deepEqual(
        [client.connectedAt, client.disconnectedAt],
        [before[0]?.connectedAt, before[0]?.disconnectedAt],
      );
    });

    it("sort over all shards and pages", async () => {
      await using api = await startTestApi({ shards });
      const queues = { a: 2, b: 0, c: 3, d: 2, e: 1, f: 0, g: 2 };
      for (const [name, count] of Object.entries(queues)) {
        await leave(api, name);
        for (let index = 0; index < count; index++)
          await api.admin.broker.publish({ topic: `to/${name}`, payload: "x", qos: 1 });
        await listOf(api, `/clients?search=${name}&queuedMin=${count}`, 1);
      }
      const names: string[] = [];
      let after = "";
      for (let pages = 0; pages < 4; pages++) {
        const page = await api.json(`/clients?sort=queuedMessages&order=desc&limit=2${after}`);
        names.push(...(page["items"] as Client[]).map(({ clientId }) => clientId));
        assert.deepEqual([page["total"], page["next"] === null], [7, pages === 3]);
        after = pages === 3 ? after : `&after=${String(page["next"])}`;
      }
      assert.equal(names.join(""), "cadgebf");
      assert.equal((await api.request(`/clients?sort=clientId${after}`)).status, 400);
    });

    it("list a client that does not acknowledge as slow", async () => {
      await using api = await startTestApi({ shards });
      await RawClient.connected(api.admin, 5, { clientId: "idle" });
      const client = await RawClient.connected(api.admin, 5, {
        clientId: "slow",
        properties: [[prop.receiveMaximum, 1]],
      });
      await client.subscribe("t", { qos: 1 });
      for (const payload of ["1", "2"]) await api.admin.broker.publish({ topic: "t", payload, qos: 1 });
      assert.equal((await listOf(api, "/clients?slow=true", 1))[0]?.clientId, "slow");
    });

    it("end the counted offline sessions, but none whose client has reconnected", async () => {
      await using api = await start({ shards });
      for (const name of ["a", "b", "c"]) await leave(api, name, tablet);
      await leave(api, "other");
      const { sessions, offlineSince } = await end(api, { userName: "tablet", dryRun: true });
      assert.equal(sessions, 3);
      await RawClient.connected(api.admin, 5, { ...persistent, ...tablet, clientId: "a" });
      await leave(api, "b", tablet);
      assert.equal((await end(api, { userName: "tablet", offlineSince })).sessions, 1);
      assert.equal((await api.request("/offline-sessions/end", { method: "POST", body: { search: "" } })).status, 400);
      assert.equal((await end(api, { clients: [{ clientId: "a" }, { clientId: "other" }] })).sessions, 1);
      assert.deepEqual(
        (await list(api, "/clients?sort=clientId")).map(({ clientId }) => clientId),
        ["a", "b"],
      );
    });

    it("name both addresses of two devices on one host that share an identifier", async () => {
      await using api = await startTestApi({ shards });
      for (let round = 0; round < 6; round++)
        await (await RawClient.connected(api.admin, 5, { clientId: "single" })).disconnect();
      let previous = await RawClient.connected(api.admin, 5, { clientId: "twin" });
      for (let round = 0; round < 6; round++) {
        const next = await RawClient.connected(api.admin, 5, { clientId: "twin" });
        await previous.expectClosed();
        previous = next;
      }
      const [conflict] = await listOf<ApiSchemas["ClientConflict"]>(api, "/client-conflicts", 1);
      assert.deepEqual([conflict?.clientId, new Set(conflict?.addresses).size], ["twin", 2]);
      assert.equal((await api.admin.broker.call("clientConflicts", { tenant: "acme" })).items.length, 0);
      const { alerts } = (await api.json("/status")) as unknown as ApiSchemas["Status"];
      assert.ok(alerts.some(({ kind, subject }) => kind === "clientIdConflict" && subject === "twin"));
      if (shards === 1) assert.equal(await api.admin.metric("akasa_client_id_conflicts"), 1);
    });

    it("explain a connection from the client's last attempt", async () => {
      await using api = await start({ shards }, false);
      assert.deepEqual((await explain(api, { clientId: "t" })).notes, ["neverSeen"]);
      assert.match((await explain(api, { clientId: "t", userName: "nobody" })).explanation, /there is no such user/);
      for (let attempt = 0; attempt < 3; attempt++) {
        const refused = await RawClient.open(api.admin, 5);
        await refused.connect({ clientId: "t", userName: "tablet", password: "wrong" });
      }
      const [refusal] = await listOf<ApiSchemas["RefusedClient"]>(api, "/refused-clients", 1);
      assert.deepEqual([refusal?.clientId, refusal?.userName, refusal?.attempts], ["t", "tablet", 3]);
      assert.deepEqual(await list(api, "/refused-clients?tenant=acme"), []);
      const denied = await explain(api, { clientId: "t" });
      assert.deepEqual([denied.allowed, denied.cause], [false, "lastAttempt"]);
      assert.match(denied.explanation, /from 127\.0\.0\.1:\d+ as tablet at .* was refused: the password is wrong$/);

      const client = await RawClient.connected(api.admin, 5, { ...tablet, clientId: "t" });
      const connected = await explain(api, { clientId: "t" });
      assert.deepEqual([connected.allowed, connected.notes], [true, ["connected", "takesOver"]]);
      await client.disconnect();
      await listOf(api, "/clients", 0);
      const gone = await explain(api, { clientId: "t" });
      assert.deepEqual([gone.allowed, gone.notes], [true, ["lastAccepted"]]);
    });
  });
}
