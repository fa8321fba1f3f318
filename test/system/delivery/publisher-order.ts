// Checks of one publisher's order with MQTT.js, for shards and for nodes. TEST_ORDER_SCALE multiplies their size.
import assert from "node:assert/strict";
import type { IClientOptions } from "mqtt";
import { eventually } from "../cluster/cluster-processes.ts";
import type { MqttJs } from "../kit/mqttjs-client.ts";

/** Connects a client. Different numbers should lead to different shards or nodes. */
type Connect = (number: number, options: IClientOptions) => Promise<MqttJs>;

const scale = Number(process.env["TEST_ORDER_SCALE"] ?? 1);
const clean = { clean: true, properties: { sessionExpiryInterval: 0 } };

/** Persistent sessions make QoS 1 and 2 use the store. At QoS 0, no message waits in a session's queue. */
async function connectReaders(stack: AsyncDisposableStack, connect: Connect, prefix: string): Promise<MqttJs[]> {
  const readers: MqttJs[] = [];
  for (let number = 0; number < 6; number++) {
    const options = { clientId: `${prefix}-${number}`, clean: false, properties: { sessionExpiryInterval: 60 } };
    const reader = stack.use(await connect(number, options));
    await reader.client.subscribeAsync(`${prefix}/#`, { qos: 0 });
    readers.push(reader);
  }
  return readers;
}

async function expectSequence(reader: MqttJs, count: number): Promise<void> {
  await eventually(() => assert.equal(reader.left.length, count));
  const wrong = reader.left.findIndex(({ text }, index) => text !== String(index));
  assert.equal(wrong, -1, `message ${reader.left[wrong]?.text} arrived at position ${wrong}`);
}

/** By name. */
export const orderChecks: Record<string, (connect: Connect) => Promise<void>> = {
  "messages of mixed QoS stay in order, also when their publisher reconnects": async (connect) => {
    await using stack = new AsyncDisposableStack();
    const readers = await connectReaders(stack, connect, "mixed");
    let count = 0;
    for (let round = 0; round < 6 * scale; round++) {
      const { client } = await connect(round, { ...clean, clientId: "switch" });
      const send = (qos: 0 | 1 | 2) => client.publishAsync(`mixed/${count % 3}`, String(count++), { qos });
      await Promise.all(Array.from({ length: 10 }, () => ([0, 1, 0, 2, 0] as const).map(send)).flat());
      await client.endAsync();
    }
    for (const reader of readers) await expectSequence(reader, count);
  },

  "a new subscriber gets the acknowledged retained value, and no older one after it": async (connect) => {
    await using stack = new AsyncDisposableStack();
    await connectReaders(stack, connect, "state");
    const { client } = stack.use(await connect(0, clean));
    let last = 0;
    const send = () => client.publishAsync("state/valve", String(++last), { qos: last % 4 ? 1 : 0, retain: true });
    for (let round = 0; round < 6 * scale; round++) {
      await using late = await connect(round, clean);
      await send();
      const acknowledged = last;
      await Promise.all([...Array.from({ length: 39 }, send), late.client.subscribeAsync("state/valve")]);
      await eventually(() => assert.equal(late.left.at(-1)?.text, String(last)));
      const values = [acknowledged, ...late.left.map(({ text }) => Number(text))];
      assert.equal(values.join(), values.toSorted((a, b) => a - b).join());
    }
  },
};
