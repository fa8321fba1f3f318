// Only a close in response to the takeover shows that a second device is running.
import assert from "node:assert/strict";
import { it } from "node:test";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { Hold } from "../state.ts";

type Prepare = (broker: MemoryBroker, device: MemoryClient) => void;

/** Returns the number of conflicts after four connections of one client, each of which closes in an orderly way. */
async function conflictsAfter(prepare: Prepare): Promise<number> {
  await using broker = new MemoryBroker();
  let previous: MemoryClient | null = null;
  for (let count = 0; count < 4; count++) {
    const device = broker.stream();
    if (previous !== null) prepare(broker, previous);
    device.connect("device");
    await broker.settled();
    // Leftover input is read until its socket is quiet.
    await broker.advance(0.4);
    previous?.peer.end();
    await broker.settled();
    previous = device;
  }
  return broker.shard.statistics.clientIdConflicts;
}

/** Pauses the open connection, as a slow store or a client that reads no responses does. */
function pause(broker: MemoryBroker, reason: Hold): void {
  for (const { phase, input } of broker.shard.context.connections) if (phase === "open") input.hold(reason);
}

for (const [name, reason] of [
  ["are read", null],
  ["wait for the store", Hold.store],
] as const) {
  it(`devices that disconnect each other are a conflict while their messages ${name}`, async () => {
    assert.equal(await conflictsAfter((broker) => void (reason !== null && pause(broker, reason))), 1);
  });
}

for (const [name, reason, leave] of [
  ["closes while the store is behind", Hold.store, (device: MemoryClient) => device.peer.end()],
  ["sends DISCONNECT while the store is behind", Hold.store, (device: MemoryClient) => device.disconnect()],
  ["closes without reading its responses", Hold.output, (device: MemoryClient) => device.peer.end()],
] as const) {
  it(`a device that ${name}, and reconnects, is no conflict`, async () => {
    const prepare: Prepare = (broker, device) => {
      pause(broker, reason);
      leave(device);
    };
    assert.equal(await conflictsAfter(prepare), 0);
  });
}
