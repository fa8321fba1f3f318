// The readers of the demo's stream, and the workers of its queue.
import { scene } from "./scene.ts";
import type { Simulation } from "./simulation.ts";

const from = "127.0.0.32";
const unknownTemplate = "pallet-v1";
const implementationSpecificError = 0x83;

/** Starts the readers, the workers and the publisher of the jobs. */
export async function startStreams(simulation: Simulation): Promise<void> {
  await Promise.all([startReaders(simulation), startPrinters(simulation)]);
}

/** One reader keeps up. The other reader acknowledges more slowly than the machines publish, so its lag grows. */
async function startReaders(simulation: Simulation): Promise<void> {
  const { name, readerId, laggingReaderId } = scene.stream;
  const [current, lagging] = await Promise.all([
    simulation.connect(readerId, "factory", { from }),
    simulation.connect(laggingReaderId, "factory", { from, properties: { receiveMaximum: 1 } }),
  ]);
  await Promise.all([
    current.subscribeAsync(`$stream/${name}/factory/line-2/#`, { qos: 1 }),
    lagging.subscribeAsync(`$stream/${name}@earliest`, { qos: 1 }),
  ]);
  simulation.slowDown(lagging, 0.5);
}

/** The printers reject the jobs with an unknown template, which become dead letters. */
async function startPrinters(simulation: Simulation): Promise<void> {
  const { name, topic, workerIds, deadLetters } = scene.queue;
  await Promise.all(
    workerIds.map(async (clientId) => {
      const printer = await simulation.connect(clientId, "factory", {
        from,
        customHandleAcks: (_topic, payload, _packet, done) =>
          done(payload.includes(unknownTemplate) ? implementationSpecificError : 0),
      });
      await printer.subscribeAsync(`$queue/${name}`, { qos: 1 });
    }),
  );
  const shipping = await simulation.connect("shipping", "factory", { from });
  let parcel = 8200;
  const job = (template: string): string => JSON.stringify({ parcel: parcel++, template });
  await Promise.all(
    Array.from({ length: deadLetters }, () => shipping.publishAsync(topic, job(unknownTemplate), { qos: 1 })),
  );
  await simulation.report(shipping, { topic, seconds: 1, qos: 1, payload: () => job("parcel-v2") });
}
