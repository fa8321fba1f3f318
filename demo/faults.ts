// The situations that an operator has to find and resolve.
import { ErrorWithReasonCode, type MqttClient } from "mqtt";
import { type Scale, scene } from "./scene.ts";
import type { DeviceOptions, Simulation } from "./simulation.ts";

const floodPerTick: Readonly<Record<Scale, number>> = { full: 12, small: 5 };
const backlog = 150;
const initialTakeovers = 6;

/** Creates the faults. Resolves when the broker has seen each of them. */
export async function startFaults(simulation: Simulation, scale: Scale): Promise<void> {
  await Promise.all([
    startFlood(simulation, scale),
    startSlowConsumer(simulation),
    startWrongPassword(simulation),
    startConflict(simulation),
    leaveOfflineSessions(simulation),
    leaveObsoleteMessages(simulation),
  ]);
}

async function startFlood(simulation: Simulation, scale: Scale): Promise<void> {
  const { clientId, topic } = scene.flood;
  const client = await simulation.connect(clientId, "factory", { from: "127.0.0.37", protocolVersion: 4 });
  const [vibration, burst] = [simulation.sensor(4, 2, 7), simulation.sensor(1, 0.35, 70)];
  await client.publishAsync(topic, String(vibration()), { qos: 1 });
  simulation.every(0.1, () => {
    if (!client.connected) return;
    for (let left = Math.round(floodPerTick[scale] * burst()); left > 0; left--)
      client.publish(topic, String(vibration()));
  });
}

/** The consumer starts with a backlog and is only as fast as the publisher, so its queue keeps its length. */
async function startSlowConsumer(simulation: Simulation): Promise<void> {
  const { clientId, topic } = scene.slowConsumer;
  const consumer = await simulation.connect(clientId, "factory", {
    from: "127.0.0.31",
    properties: { receiveMaximum: 5 },
  });
  await consumer.subscribeAsync(topic, { qos: 1 });
  simulation.slowDown(consumer, 1);
  const counter = await simulation.connect("line-1-counter", "factory", { from: "127.0.0.30" });
  let parts = 0;
  const payload = (): string => String(++parts);
  await Promise.all(Array.from({ length: backlog }, () => counter.publishAsync(topic, payload(), { qos: 1 })));
  await simulation.report(counter, { topic, seconds: 1, qos: 1, payload });
}

async function startWrongPassword(simulation: Simulation): Promise<void> {
  const { clientId, userName } = scene.wrongPassword;
  try {
    await simulation.connect(clientId, userName, { from: "127.0.0.15", password: "outdated", reconnectPeriod: 10_000 });
  } catch (error) {
    if (error instanceof ErrorWithReasonCode) return;
    throw error;
  }
  throw new Error("the broker accepted a wrong password");
}

/** Each device reconnects when the other device has taken over its session. */
async function startConflict(simulation: Simulation): Promise<void> {
  const { clientId, addresses } = scene.conflict;
  const celsius = simulation.sensor(12, 3);
  for (let count = 0; count <= initialTakeovers; count++) {
    // The first rounds follow each other immediately, so that the conflict is evident from the start.
    const stays = count >= initialTakeovers - 1;
    const options = {
      from: addresses[count % 2 === 0 ? 0 : 1],
      protocolVersion: 4,
      reconnectPeriod: stays ? 4000 : 0,
    } as const;
    const device = await simulation.connect(clientId, "home", options);
    if (!stays) continue;
    device.on("connect", () => device.publish("home/garden/temperature", String(celsius())));
  }
}

async function leaveOfflineSessions(simulation: Simulation): Promise<void> {
  const { userName, sessions, connectedClientId } = scene.offline;
  const persistent: DeviceOptions = { clean: false, properties: { sessionExpiryInterval: 30 * 86_400 } };
  const connected = await simulation.connect(connectedClientId, userName, { ...persistent, from: "127.0.0.40" });
  await connected.subscribeAsync("home/energy/#");
  const notifier = await simulation.connect("notifier", "home", { from: "127.0.0.10" });
  await Promise.all(
    Array.from({ length: sessions }, async (_, index) => {
      const clientId = `tablet-${String(index + 1).padStart(2, "0")}`;
      const topic = `tablets/${clientId}/notifications`;
      const tablet = await simulation.connect(clientId, userName, { ...persistent, from: `127.0.0.${41 + index}` });
      await tablet.subscribeAsync(topic, { qos: 1 });
      await tablet.endAsync();
      const messages = clientId === scene.longestQueue.clientId ? scene.longestQueue.messages : (index * 7) % 20;
      await notify(notifier, topic, messages);
    }),
  );
}

async function notify(notifier: MqttClient, topic: string, messages: number): Promise<void> {
  const payloads = Array.from({ length: messages }, (_, id) => JSON.stringify({ id, text: "The laundry is done" }));
  await Promise.all(payloads.map((payload) => notifier.publishAsync(topic, payload, { qos: 1 })));
}

async function leaveObsoleteMessages(simulation: Simulation): Promise<void> {
  const gateway = await simulation.connect("old-gateway", "demo", { protocolVersion: 4 });
  await Promise.all(
    Array.from({ length: scene.obsolete.messages }, (_, index) => {
      const topic = `${scene.obsolete.topic}/node-${1 + Math.floor(index / 3)}/${["battery", "rssi", "value"][index % 3]}`;
      return gateway.publishAsync(topic, String(10 + index), { qos: 1, retain: true });
    }),
  );
  await gateway.endAsync();
}
