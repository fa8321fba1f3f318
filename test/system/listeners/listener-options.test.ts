/** Listener options for client identifiers, network interfaces and access rules. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";

import { startBroker } from "../../../src/server/broker/mod.ts";
import { createConfig } from "../../../src/foundation/config/mod.ts";
import {
  type ConnectOptions,
  prop,
  property,
  RawClient,
  shardsUnderTest,
  startTestBroker,
  type Target,
  temporaryFolder,
} from "../../kit/mod.ts";
import { scenario } from "../kit/scenario.ts";

const addr = "127.0.0.1:0";
const [loopback = "lo", loopbackAddresses = []] =
  Object.entries(networkInterfaces()).find(([, all]) => all?.some(({ address }) => address === "127.0.0.1")) ?? [];

function file(content: string): string {
  const path = join(temporaryFolder("listener"), "input");
  writeFileSync(path, content);
  return path;
}

async function reasonCode(target: Target, options: ConnectOptions): Promise<number> {
  const client = await RawClient.open(target, 5);
  const connack = await client.connect(options);
  client.close();
  return connack.reasonCode;
}

scenario("client_id_prefixes refuses identifiers with another prefix", async () => {
  await using broker = await startTestBroker({ listeners: { mqtt: { addr, client_id_prefixes: ["a-", "b-"] } } });
  const codes = [];
  for (const clientId of ["a-1", "b-", "c-a-", "A-1", ""]) codes.push(await reasonCode(broker, { clientId }));
  assert.deepEqual(codes, [0, 0, 0x87, 0x87, 0x87]);
});

scenario("require_client_id refuses an empty identifier", async () => {
  await using broker = await startTestBroker({ listeners: { mqtt: { addr, require_client_id: true } } });
  assert.equal(await reasonCode(broker, { clientId: "" }), 0x85);
  assert.equal(await reasonCode(broker, { clientId: "a" }), 0);
});

scenario("with use_user_name_as_client_id, sessions belong to users, whatever identifier they send", async () => {
  await using broker = await startTestBroker({ listeners: { mqtt: { addr, use_user_name_as_client_id: true } } });
  const ann = await RawClient.connected(broker, 5, { clientId: "phone", userName: "ann" });
  await RawClient.connected(broker, 5, { clientId: "ann", userName: "bob" });
  await ann.ping();
  const again = await RawClient.open(broker, 5);
  const connack = await again.connect({ clientId: "", userName: "ann" });
  assert.equal(property(connack, prop.assignedClientIdentifier), "ann");
  await ann.expectDisconnect(0x8e);
  assert.equal(await reasonCode(broker, { clientId: "ann" }), 0x87);
});

scenario("use_user_name_as_client_id does not use a name that authentication has discarded", async () => {
  await using broker = await startTestBroker({
    listeners: { mqtt: { addr, use_user_name_as_client_id: true, authenticators: ["anyone"] } },
    auth: { enable: true },
    authenticators: [{ anyone: {} }],
  });
  assert.equal(await reasonCode(broker, { userName: "ann" }), 0x87);
});

scenario("a listener's acl replaces the top-level acl", async () => {
  await using broker = await startTestBroker({
    listeners: { mqtt: { addr, acl: { file: file("allow subscribe own/%c\n"), allow_slash_in_names: true } } },
    acl: { file: file("allow subscribe global\n") },
  });
  const client = await RawClient.connected(broker, 5, { clientId: "hall/3" });
  const { reasonCodes } = await client.subscribe([{ filter: "own/hall/3" }, { filter: "global" }]);
  assert.deepEqual(reasonCodes, [0, 0x87]);
});

scenario("explaining a connection applies the listener's rules for client identifiers", async () => {
  const listeners = { mqtt: { addr, client_id_prefixes: ["a-"], use_user_name_as_client_id: true } };
  const broker = await startBroker(createConfig({ listeners, durability: "memory" }));
  await using _stop = { [Symbol.asyncDispose]: () => broker.stop() };
  const explain = async (client: { clientId: string; userName?: string }): Promise<string> =>
    JSON.stringify(await broker.call("explainRequest", { action: "connect", isAssumed: true, ...client }));
  assert.match(await explain({ clientId: "b-1", userName: "ann" }), /without an allowed prefix/);
  assert.match(await explain({ clientId: "a-1" }), /requires a user name/);
  assert.match(await explain({ clientId: "a-1", userName: "ann" }), /"allowed":true/);
});

scenario("interface opens the port on the addresses of that interface only", async () => {
  const listeners = { mqtt: { addr: "[::]:0", interface: loopback } };
  const settings = { listeners, auth: { enable: false }, durability: "memory", shards: shardsUnderTest() } as const;
  const broker = await startBroker(createConfig(settings));
  await using _stop = { [Symbol.asyncDispose]: () => broker.stop() };
  const { port, address } = broker.listeners[0] ?? assert.fail("no listener is open");
  assert.equal(address, `127.0.0.1:${port}`);
  for (const { address: host } of loopbackAddresses.filter(({ scopeid = 0 }) => scopeid === 0)) {
    assert.equal(await reasonCode({ host, port, adopt: () => {} }, {}), 0);
  }
});

scenario("an unknown interface prevents the start", async () => {
  const listeners = { mqtt: { addr, interface: "missing0" } };
  await assert.rejects(startTestBroker({ listeners }), /interface missing0 does not exist/);
});
