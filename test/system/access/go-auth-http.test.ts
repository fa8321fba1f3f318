import assert from "node:assert/strict";
import { type HttpServer, type Reply, startHttpServer } from "../../kit/http-server.ts";
import { RawClient, type Target } from "../../kit/mod.ts";
import { type RunningBroker, startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

type Fields = Readonly<Record<string, unknown>>;

function brokerFor({ url }: HttpServer, more: object = {}, listener: object = {}): Promise<RunningBroker> {
  const urls = { user_url: `${url}user`, superuser_url: `${url}superuser`, acl_url: `${url}acl` };
  return startRunningBroker({
    listeners: { mqtt: { addr: "127.0.0.1:0", ...listener } },
    auth: { enable: true },
    authenticators: [{ go_auth_http: { ...urls, timeout_milliseconds: 20_000, ...more } }],
  });
}

/** `root` is a superuser. Other users may subscribe to everything, and receive `open/...`. */
function approves(path: string, { username, password, topic, acc }: Fields): boolean {
  if (path === "/user") return password === "p&ä";
  if (path === "/superuser") return username === "root";
  return Number(acc) === 4 || (Number(acc) === 1 && String(topic).startsWith("open/"));
}

function statusFor(path: string, body: string): Reply {
  return { status: approves(path, JSON.parse(body) as Fields) ? 200 : 403, body: "" };
}

function logIn(broker: Target, userName: string): Promise<RawClient> {
  return RawClient.connected(broker, 5, { userName, password: "p&ä" });
}

const replies = {
  status: (ok: boolean): Reply => ({ status: ok ? 200 : 403, body: "" }),
  text: (ok: boolean): Reply => ({ body: ok ? "ok" : "no" }),
  json: (ok: boolean): Reply => ({ body: JSON.stringify({ Ok: ok, Error: "" }) }),
};

for (const [params_mode, response_mode] of [
  ["json", "status"],
  ["form", "text"],
  ["json", "json"],
] as const) {
  scenario(`a service decides on logins and topics, with ${params_mode} and ${response_mode}`, async () => {
    await using server = await startHttpServer(({ path, body }) => {
      const fields =
        params_mode === "form" ? Object.fromEntries(new URLSearchParams(body)) : (JSON.parse(body) as Fields);
      return replies[response_mode](approves(path, fields));
    });
    await using broker = await brokerFor(server, { params_mode, response_mode });
    const wrong = await RawClient.open(broker, 5);
    assert.equal((await wrong.connect({ userName: "ann", password: "x" })).reasonCode, 0x86);
    const [ann, root] = [await logIn(broker, "ann"), await logIn(broker, "root")];
    assert.equal((await ann.publishAcked("open/1", "x", { qos: 1 })).reasonCode, 0x87);
    assert.notEqual((await root.publishAcked("open/1", "x", { qos: 1 })).reasonCode, 0x87);
  });
}

for (const [qos, listener] of [
  [0, {}],
  [1, {}],
  [2, {}],
  [0, { tenant: "acme" }],
  [1, { tenant: "acme" }],
] as const) {
  scenario(`QoS ${qos} deliveries wait for their decisions, in order, on ${JSON.stringify(listener)}`, async () => {
    await using server = await startHttpServer(({ path, body }) => statusFor(path, body));
    await using broker = await brokerFor(server, {}, listener);
    const [ann, root] = [await logIn(broker, "ann"), await logIn(broker, "root")];
    await root.publishAcked("secret/retained", "x", { qos: 1, retain: true });
    await root.publishAcked("open/retained", "x", { qos: 1, retain: true });
    await ann.subscribe("#", { qos });
    assert.equal((await ann.receive()).topic, "open/retained");
    const topics = Array.from({ length: 40 }, (_, index) => `open/${index % 30}`);
    for (const topic of topics) {
      await root.publishAcked(topic.replace("open", "secret"), "x", { qos: 1 });
      await root.publishAcked(topic, "x", { qos: qos === 2 ? 2 : 1 });
    }
    for (const topic of topics) assert.equal((await ann.receive()).topic, topic);
  });
}

scenario("an outage of the service refuses requests, and delays QoS 1 deliveries", async () => {
  let isDown = false;
  const failed = Promise.withResolvers<void>();
  await using server = await startHttpServer(({ path, body }) => {
    if (!isDown || body.includes('"root"')) return statusFor(path, body);
    if (body.includes("open/late")) failed.resolve();
    return { status: 500, body: "" };
  });
  await using broker = await brokerFor(server);
  const [ann, bob, root] = [await logIn(broker, "ann"), await logIn(broker, "bob"), await logIn(broker, "root")];
  await ann.subscribe("#", { qos: 1 });
  isDown = true;
  const late = await RawClient.open(broker, 5);
  await assert.rejects(late.connect({ userName: "cy", password: "p&ä" }), /ended the connection/);
  bob.publish("open/bob", "x", { qos: 1 });
  await bob.expectDisconnect(0x89);
  await root.publishAcked("open/late", "x", { qos: 1 });
  await failed.promise;
  await ann.expectNothing();
  isDown = false;
  assert.equal((await ann.receive()).topic, "open/late");
});

scenario("status 200 approves no login and no topic if the body states a denial", async () => {
  // The service responds to a login with its password.
  await using server = await startHttpServer(({ body }) => ({
    body: (JSON.parse(body) as { password?: string }).password ?? '{"result":"deny"}',
  }));
  await using broker = await brokerFor(server);
  const results = ["deny", "ignore", "deny_bad_credentials", false, { error: "not_allowed" }];
  for (const password of [...results.map((result) => JSON.stringify({ result })), '\ufeff{"Ok":false}', "deny\r\n"]) {
    const client = await RawClient.open(broker, 5);
    assert.equal((await client.connect({ userName: "ann", password })).reasonCode, 0x86, password);
  }
  for (const password of ["OK", "{}", '{"result":"allow","is_superuser":false}', '{"ok":true,"error":""}']) {
    const client = await RawClient.connected(broker, 5, { userName: "ann", password });
    assert.equal((await client.publishAcked("t", "x", { qos: 1 })).reasonCode, 0x87);
  }
});
