import { encode } from "cbor2";
import protobuf from "protobufjs";
import { type Scale, scene } from "./scene.ts";
import type { Simulation } from "./simulation.ts";

const machines = ["line-1/press", "line-1/lathe", "line-2/oven", "line-2/packer"];
const connectedMeters: Readonly<Record<Scale, number>> = { full: 230, small: 3 };
const from = "127.0.0.30";
const retained = { qos: 1, retain: true } as const;

/** Starts the machines and the meters of the factory. */
export async function startFactory(simulation: Simulation, scale: Scale): Promise<void> {
  const scada = await simulation.connect("scada", "factory", { from });
  await scada.subscribeAsync(["factory/#", "spBv1.0/#"]);
  const board = await simulation.connect("line-1-display", "factory", { from });
  await board.subscribeAsync("factory/line-1/#");
  await Promise.all([startMachines(simulation), startGateway(simulation), startMeters(simulation, scale)]);
}

async function startMachines(simulation: Simulation): Promise<void> {
  await Promise.all(
    machines.map(async (machine, index) => {
      const client = await simulation.connect(machine.replace("/", "-"), "factory", { from });
      const [celsius, rpm] = [simulation.sensor(60 + index * 25, 8), simulation.sensor(1400, 120, 45)];
      const payload = (): string => JSON.stringify({ celsius: celsius(), rpm: Math.round(rpm()), running: true });
      await client.publishAsync(`factory/${machine}/state`, "running", retained);
      await simulation.report(client, { topic: `factory/${machine}/reading`, seconds: 1, payload });
    }),
  );
  const orders = await simulation.connect(scene.properties.publisherId, "factory", { from });
  let order = 4711;
  await simulation.report(orders, {
    topic: scene.properties.topic,
    seconds: 4,
    ...retained,
    payload: () => JSON.stringify({ order: order++, article: "bracket-40", quantity: 50 + (order % 4) * 25 }),
    properties: {
      contentType: "application/json",
      payloadFormatIndicator: true,
      responseTopic: "factory/orders/accepted",
      correlationData: Buffer.from("planning"),
      messageExpiryInterval: 3600,
      userProperties: { plant: "north", shift: "early" },
    },
  });
}

/** Publishes the binary formats. */
async function startGateway(simulation: Simulation): Promise<void> {
  const gateway = await simulation.connect("edge-1", "factory", { from });
  const [pressure, celsius] = [simulation.sensor(6.2, 0.6), simulation.sensor(182, 6)];
  const registers = (): Buffer => {
    const bytes = Buffer.from("ff03a0000000000000fe8001000000c8", "hex");
    bytes.writeFloatBE(pressure(), 4);
    return bytes;
  };
  await simulation.report(gateway, { topic: scene.binary.topic, seconds: 2, retain: true, payload: registers });
  await simulation.report(gateway, {
    topic: scene.cbor.topic,
    seconds: 2,
    retain: true,
    payload: () => Buffer.from(encode({ celsius: celsius(), door: "closed", program: 3 })),
    properties: { contentType: "application/cbor" },
  });
  let sequence = 0;
  const metrics = (): Buffer =>
    sparkplugPayload(sequence++ % 256, { "Air/Pressure": pressure(), "Oven/Temperature": celsius() });
  await gateway.publishAsync(scene.sparkplug.topic.replace("NDATA", "NBIRTH"), metrics(), { qos: 1 });
  await simulation.report(gateway, { topic: scene.sparkplug.topic, seconds: 2, payload: metrics });
}

/** Encodes metrics of the data type Double. A Protobuf tag is the field number times 8, plus the wire type. */
function sparkplugPayload(sequence: number, metrics: Readonly<Record<string, number>>): Buffer {
  const writer = protobuf.Writer.create().uint32(8).uint64(Date.now());
  for (const [name, value] of Object.entries(metrics)) {
    writer.uint32(18).fork().uint32(10).string(name).uint32(32).uint32(10).uint32(105).double(value).ldelim();
  }
  return Buffer.from(writer.uint32(24).uint64(sequence).finish());
}

async function startMeters(simulation: Simulation, scale: Scale): Promise<void> {
  const names = Array.from(
    { length: scene.devices.children },
    (_, index) => `meter-${String(index + 1).padStart(3, "0")}`,
  );
  const connected = names.slice(0, connectedMeters[scale]);
  const registry = await simulation.connect("device-registry", "demo", { from });
  await Promise.all(
    names.slice(connected.length).map((name) => registry.publishAsync(`devices/${name}/status`, "offline", retained)),
  );
  await registry.subscribeAsync("devices/+/telemetry");
  // In batches, to stay below the number of logins that may wait for the authenticator.
  for (let first = 0; first < connected.length; first += 50) {
    await Promise.all(
      connected.slice(first, first + 50).map((name, index) => startMeter(simulation, name, first + index)),
    );
  }
}

async function startMeter(simulation: Simulation, name: string, index: number): Promise<void> {
  const [watts, volts] = [simulation.sensor(300 + (index % 17) * 90, 120), simulation.sensor(230, 2)];
  const will = { topic: `devices/${name}/status`, payload: "offline", ...retained };
  const protocolVersion = index % 3 === 0 ? 5 : 4;
  const meter = await simulation.connect(name, "device", { from: `127.0.1.${index + 1}`, will, protocolVersion });
  const payload = (): string => JSON.stringify({ watts: watts(), volts: volts() });
  await Promise.all([
    meter.subscribeAsync(`devices/${name}/commands`, { qos: 1 }),
    meter.publishAsync(will.topic, "online", retained),
    simulation.report(meter, { topic: `devices/${name}/telemetry`, seconds: 10, payload }),
  ]);
}
