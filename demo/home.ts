import { cameraImage } from "./camera-image.ts";
import { scene } from "./scene.ts";
import type { Simulation } from "./simulation.ts";

const rooms = ["living-room", "kitchen", "bedroom", "bathroom", "office", "cellar"];
const retained = { qos: 1, retain: true } as const;

/** Starts the devices of the home. */
export async function startHome(simulation: Simulation): Promise<void> {
  const automation = await simulation.connect("home-assistant", "home", { from: "127.0.0.10" });
  await automation.subscribeAsync(["zigbee2mqtt/#", "home/#"]);
  const guest = await simulation.connect(scene.deniedReceive.clientId, scene.deniedReceive.userName);
  await guest.subscribeAsync("home/#");
  await Promise.all([startZigbee(simulation), startAppliances(simulation), startGarage(simulation)]);
}

async function startZigbee(simulation: Simulation): Promise<void> {
  const will = { topic: "zigbee2mqtt/bridge/state", payload: '{"state":"offline"}', ...retained };
  const bridge = await simulation.connect(scene.temperature.publisherId, "home", { from: "127.0.0.10", will });
  await bridge.publishAsync(will.topic, '{"state":"online"}', retained);
  await bridge.subscribeAsync("zigbee2mqtt/+/set");
  await Promise.all(
    rooms.map(async (room, index) => {
      const temperature = simulation.sensor(21.5 - index * 0.8, 1.5);
      const humidity = simulation.sensor(45 + index * 3, 4, 300);
      const link = simulation.sensor(140, 30);
      const payload = (): string =>
        JSON.stringify({
          temperature: temperature(),
          humidity: humidity(),
          battery: 97 - index * 9,
          linkquality: Math.round(link()),
          update: { state: "idle", installed_version: 4105 },
        });
      await simulation.report(bridge, { topic: `zigbee2mqtt/${room}`, seconds: 1 + index, payload });
      const lamp = { state: index % 2 === 0 ? "ON" : "OFF", brightness: 254 - index * 30, color_temp: 370 };
      await bridge.publishAsync(`zigbee2mqtt/${room}-lamp`, JSON.stringify(lamp), retained);
    }),
  );
}

async function startAppliances(simulation: Simulation): Promise<void> {
  const meter = await simulation.connect("energy-meter", "home", { protocolVersion: 4, keepalive: 30 });
  const [power, solar] = [simulation.sensor(820, 400, 90), simulation.sensor(2400, 900, 600)];
  await simulation.report(meter, { topic: scene.number.topic, seconds: 1, payload: () => String(power()) });
  await simulation.report(meter, { topic: "home/energy/solar", seconds: 2, payload: () => String(solar()) });
  const alarm = await simulation.connect("alarm-panel", "home");
  await simulation.report(alarm, { topic: scene.deniedReceive.topic, seconds: 5, payload: () => "armed", ...retained });
  const camera = await simulation.connect("camera-front-door", "home");
  const properties = { contentType: "image/png" };
  await camera.publishAsync(scene.image.topic, cameraImage(), { ...retained, properties });
}

async function startGarage(simulation: Simulation): Promise<void> {
  const { clientId, filter, topic, publisherId } = scene.nearMiss;
  const light = await simulation.connect(clientId, "home", { protocolVersion: 4 });
  await light.subscribeAsync(filter, { qos: 1 });
  const door = await simulation.connect(publisherId, "home", { protocolVersion: 4 });
  let count = 0;
  await simulation.report(door, { topic, seconds: 3, qos: 1, payload: () => (count++ % 2 === 0 ? "open" : "closed") });
}
