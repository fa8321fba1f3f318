// Clients as they really are, on a broker with default settings.
import { sleep } from "../../soak/wait.ts";
import type { Message } from "../device.ts";
import type { Scenario } from "../scenario.ts";
import { persistent5, type Scene } from "../scene.ts";

async function slowReader(scene: Scene): Promise<void> {
  const readers = await scene.subscribers("plant/#", 1);
  for (const reader of readers) reader.handlingSeconds = 0.02;
  const gateway = await scene.device("gateway");
  const readings = gateway.publish("plant/readings", 600, { qos: 1 });
  await scene.expect(readers, "states", gateway.publish("plant/states", 20));
  await scene.expect(readers, "readings", readings);
}

async function batchAcknowledgements(scene: Scene): Promise<void> {
  const readers = await scene.subscribers("plant/#", 1);
  const gateway = await scene.device("gateway");
  const readings: Message[] = [];
  const states: Message[] = [];
  for (let flush = 0; flush < 2; flush++) {
    const releases = readers.map((reader) => reader.holdAcknowledgements());
    readings.push(...gateway.publish("plant/readings", 400, { qos: 1 }));
    states.push(...(await gateway.stream("plant/states", { perSecond: 20, seconds: 10 })));
    for (const release of releases) release();
  }
  await scene.expect(readers, "states", states);
  await scene.expect(readers, "readings", readings);
}

async function noAcknowledgements(scene: Scene): Promise<void> {
  // Holding acknowledgements would also hold pings.
  const readers = await scene.subscribers("plant/#", 1, { keepalive: 0 });
  for (const reader of readers) reader.holdAcknowledgements();
  const gateway = await scene.device("gateway");
  await gateway.publishAcked("plant/readings", 500);
  await scene.expect(readers, "states", await gateway.stream("plant/states", { perSecond: 20, seconds: 3 }));
}

async function pausedReader(scene: Scene): Promise<void> {
  const reader = await scene.subscriber("collector", "readings", 0);
  const gateway = await scene.device("gateway");
  reader.pauseUntil(sleep(30));
  const readings = await gateway.stream("readings", { perSecond: 500, seconds: 30 }, { bytes: 200 });
  await scene.expect([reader], "readings", readings);
}

async function pausedViewer(scene: Scene): Promise<void> {
  const viewer = await scene.subscriber("viewer", "frames", 0);
  const camera = await scene.device("camera");
  const frames = camera.stream("frames", { perSecond: 10, seconds: 12 }, { bytes: 100_000 });
  viewer.pauseUntil(frames);
  await scene.expect([viewer], "frames", await frames);
}

async function stopBehindJobs(scene: Scene): Promise<void> {
  const worker = await scene.subscriber("worker", "control", 1, persistent5);
  await worker.subscribe("jobs", 1, "workers");
  await worker.disconnect();
  const backend = await scene.device("backend");
  const jobs = await backend.publishAcked("jobs", 1000);
  worker.handlingSeconds = 0.01;
  await worker.reconnect();
  const stop = await backend.publishAcked("control", 1);
  const done = worker.arrivals.size;
  await scene.expect([worker], "stop", stop);
  scene.position(worker, "stop", stop, done);
  await scene.expect([worker], "jobs", jobs);
}

async function alarmBehindReadings(scene: Scene): Promise<void> {
  const reader = await scene.subscriber("reader", "readings", 1, { clean: false });
  await reader.subscribe("alarms", 1);
  reader.handlingSeconds = 0.01;
  const [gateway, detector] = [await scene.device("gateway"), await scene.device("detector")];
  const readings = await gateway.publishAcked("readings", 900);
  const [alarm, done] = [detector.publish("alarms", 1), reader.arrivals.size];
  await scene.expect([reader], "alarm", alarm);
  scene.position(reader, "alarm", alarm, done);
  await scene.expect([reader], "readings", readings);
}

async function willsAcrossReconnect(scene: Scene): Promise<void> {
  const reader = await scene.subscriber("registry", "wills/#", 1, { clean: false });
  const witness = await scene.subscriber("witness", "wills/#", 0);
  const sensors = await Promise.all(Array.from({ length: 100 }, (_, index) => scene.device(`sensor${index}`)));
  reader.holdAcknowledgements();
  const states = await Promise.all(sensors.map((sensor) => sensor.publishAcked(`wills/${sensor.name}`, 5)));
  const wills = sensors.map((sensor) => sensor.die());
  await scene.expect([witness], "wills", wills);
  await sleep(2);
  reader.drop();
  await scene.expect([reader], "wills", wills);
  await scene.expect([reader], "states", states.flat());
  const positionOf = (message?: Message): number => reader.arrivals.get(message?.id ?? "")?.position ?? NaN;
  const early = wills.filter((will, index) => positionOf(will) < positionOf(states[index]?.at(-1)));
  scene.count("registry: wills before the last state", early.length);
}

async function jobsOfTwoGroups(scene: Scene): Promise<void> {
  const worker = await scene.device("worker", persistent5);
  for (const topic of ["created", "paid"]) await worker.subscribe(topic, 1, topic);
  worker.handlingSeconds = 0.005;
  const shop = await scene.device("shop");
  const order = (): Message[] => [...shop.publish("created", 2, { qos: 1 }), ...shop.publish("paid", 1, { qos: 1 })];
  const events = Array.from({ length: 200 }, order).flat();
  await scene.expect(
    [worker],
    "events",
    events.map((event) => ({ ...event, series: "orders" })),
  );
}

async function resendingPublisher(scene: Scene): Promise<void> {
  const readers = await scene.subscribers("meters/#", 2);
  const meter = await scene.device("meter", { clean: false });
  const [readings, bills]: [Message[], Message[]] = [[], []];
  for (let round = 0; round < 3; round++) {
    readings.push(...meter.publish("meters/readings", 10, { qos: 1 }));
    bills.push(...meter.publish("meters/bills", 5, { qos: 2 }));
    await sleep(0);
    meter.drop();
    await meter.online();
    readings.push(...(await meter.publishAcked("meters/readings", 1)));
  }
  await scene.expect(readers, "messages", [...readings, ...bills]);
  for (const { name, arrivals } of readers)
    scene.count(`${name}: QoS 2 duplicates`, bills.filter(({ id }) => (arrivals.get(id)?.copies ?? 0) > 1).length);
}

async function retainedStates(scene: Scene): Promise<void> {
  const hub = await scene.device("hub");
  const retainAll = async (): Promise<Message[]> => {
    const states = Array.from({ length: 500 }, (_, index) =>
      hub.publish(`states/${index}`, 1, { qos: 1, retain: true }),
    );
    await hub.publishAcked("done", 1);
    return states.flat();
  };
  const [replaced, states] = [await retainAll(), await retainAll()];
  const readers = [await scene.device("dashboard"), await scene.device("recorder", persistent5)];
  for (const [index, reader] of readers.entries()) {
    reader.handlingSeconds = 0.02;
    await reader.subscribe("states/#", index === 0 ? 0 : 1);
  }
  await scene.expect(readers, "live states", hub.publish("states/live", 20));
  await scene.expect(readers, "retained states", states);
  scene.forbid(readers, "replaced states", replaced);
}

async function expiredCommands(scene: Scene): Promise<void> {
  const door = await scene.subscriber("door", "commands", 1, { clean: false });
  await door.disconnect();
  const backend = await scene.device("backend", { protocolVersion: 5 });
  const expired = await backend.publishAcked("commands", 5, { retain: true, properties: { messageExpiryInterval: 2 } });
  await sleep(5);
  await door.reconnect();
  const readers = [door, await scene.subscriber("newcomer", "commands", 1)];
  await scene.expect(readers, "new command", await backend.publishAcked("commands", 1));
  scene.forbid(readers, "expired commands", expired);
}

export const clients: readonly Scenario[] = Object.entries({
  "slow-reader": slowReader,
  "batch-acknowledgements": batchAcknowledgements,
  "no-acknowledgements": noAcknowledgements,
  "paused-reader": pausedReader,
  "paused-viewer": pausedViewer,
  "stop-behind-jobs": stopBehindJobs,
  "alarm-behind-readings": alarmBehindReadings,
  "wills-across-reconnect": willsAcrossReconnect,
  "jobs-of-two-groups": jobsOfTwoGroups,
  "resending-publisher": resendingPublisher,
  "retained-states": retainedStates,
  "expired-commands": expiredCommands,
}).map(([name, run]) => ({ kind: "clients", name, run }));
