import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBroker } from "../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../test/fixtures/shard/memory-client.ts";
import type { Connection } from "./connection.ts";

function fail(): never {
  throw new RangeError("a bug of ours");
}

/** What may happen to a connection beside bytes, each in a way that fails. */
const events: Readonly<Record<string, (connection: Connection, client: MemoryClient) => void>> = {
  "its turn comes": (connection) => {
    connection.pump = fail;
    connection.pumpLater();
  },
  "the client reads on": (connection) => {
    connection.pump = fail;
    connection.onDrained();
  },
  "the client ends it": (connection, client) => {
    connection.context.dependencies.sessions.leave = fail;
    client.peer.end();
  },
  "it breaks off": (connection, client) => {
    connection.context.dependencies.sessions.leave = fail;
    client.peer.destroy();
  },
};

for (const [name, happens] of Object.entries(events)) {
  test(`an internal error when ${name} closes one connection, and affects no other client`, async () => {
    await using broker = new MemoryBroker();
    const { sessions } = broker.shard;
    const { leave } = sessions;
    const [client, other] = [broker.stream(), broker.stream()];
    client.connect("client");
    other.connect("other");
    await broker.settled();
    other.take();
    const [connection] = broker.shard.context.connections;
    assert.ok(connection !== undefined);
    happens(connection, client);
    await broker.settled();
    assert.ok(client.closed);
    other.send({ type: "pingreq" });
    await broker.settled();
    assert.deepEqual(other.words(), ["pingresp"]);
    sessions.leave = leave;
  });
}
