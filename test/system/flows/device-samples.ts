// Messages in the formats of common devices, and the rows that the recipes of flows-devices.md write for them.
import { sparkplugPayload } from "../../kit/sparkplug.ts";

/** The test data of one flow. */
export interface DeviceSample {
  /** The name of the flow. Its table has underscores instead of hyphens. */
  readonly flow: string;
  /** A payload that is neither a string nor bytes is published as JSON. */
  readonly messages: readonly (readonly [topic: string, payload: unknown])[];
  /** In any order, without null columns. `at` is left out if it is the time of arrival. */
  readonly rows: readonly Readonly<Record<string, unknown>>[];
}

const noon = "2026-05-01T12:00:00+00:00";

const zigbee: DeviceSample = {
  flow: "zigbee",
  messages: [
    ["zigbee2mqtt/bridge/state", { state: "online" }],
    ["zigbee2mqtt/bridge/devices", [{ friendly_name: "Coordinator" }]],
    ["zigbee2mqtt/Living room", { temperature: 21, humidity: null, battery: 100 }],
    ["zigbee2mqtt/Living room/availability", { state: "online" }],
    ["zigbee2mqtt/Living room", { temperature: 21.5, humidity: 40.25 }],
    ["zigbee2mqtt/Küche/lamp/set", { state: "ON" }],
    ["zigbee2mqtt/Küche/lamp/set/brightness", "200"],
    ["zigbee2mqtt/Küche/lamp/get", { state: "" }],
    ["zigbee2mqtt/Küche/lamp", { state: "ON", color: { x: 0.46, y: 0.41 }, update: { state: "idle" } }],
    ["zigbee2mqtt/settee plug", { state: "OFF", power: 0 }],
    ["zigbee2mqtt/button/action", "single"],
    ["zigbee2mqtt/dimmer", { state: "ON", on_level: 200 }],
    ["zigbee2mqtt/dimmer", { state: "OFF", on_level: "previous" }],
    ["zigbee2mqtt/removed", ""],
    ["zigbee2mqtt/button", { action: "single", Device: "0x1F" }],
  ],
  rows: [
    { device: "Living room", temperature: 21, battery: 100 },
    { device: "Living room", temperature: 21.5, humidity: 40.25 },
    { device: "Küche/lamp", state: "ON", color_x: 0.46, color_y: 0.41, update_state: "idle" },
    { device: "settee plug", state: "OFF", power: 0 },
    { device: "dimmer", state: "ON", on_level: 200 },
    { device: "dimmer", state: "OFF", on_level__text: "previous" },
    { device: "button", action: "single", Device_: "0x1F" },
  ],
};

const tasmota: DeviceSample = {
  flow: "tasmota",
  messages: [
    ["tele/plug/LWT", "Online"],
    ["tele/dual/SENSOR", { Time: "2026-05-01T14:00:00", ENERGY: { Power: [0, 26], Voltage: 231 } }],
    ["tele/attic/SENSOR", { Time: "2026-05-01T14:00:00", AM2301: { Temperature: null } }],
    ["tele/plug/SENSOR", { Time: "1970-01-01T00:00:12", ENERGY: { Power: 0 } }],
    [
      "tele/plug/SENSOR",
      { Time: "2026-05-01T14:00:00", ENERGY: { Power: 40.5 }, AM2301: { Temperature: 21.5 }, TempUnit: "C" },
    ],
    ["tele/cellar/SENSOR", '{"Time":"2026-01-15T13:00:00","DS18B20-1":{"Id":"0316A279","Temperature":nan}}'],
  ],
  rows: [
    { at: noon, device: "dual", sensor: "ENERGY", Power_0: 0, Power_1: 26, Voltage: 231 },
    { at: noon, device: "attic", sensor: "AM2301" },
    { device: "plug", sensor: "ENERGY", Power: 0 },
    { at: noon, device: "plug", sensor: "ENERGY", temp_unit: "C", Power: 40.5 },
    { at: noon, device: "plug", sensor: "AM2301", temp_unit: "C", Temperature: 21.5 },
    { at: "2026-01-15T12:00:00+00:00", device: "cellar", sensor: "DS18B20-1", Id: "0316A279" },
  ],
};

const shellyGen1: DeviceSample = {
  flow: "shelly-gen1",
  messages: [
    ["shellies/announce", { id: "plug" }],
    ["shellies/plug/announce", { id: "plug" }],
    ["shellies/plug/relay/0/command", "toggle"],
    ["shellies/plug/relay/0", "overpower"],
    ["shellies/plug/relay/0", "on"],
    ["shellies/plug/relay/0/power", "41.50"],
    ["shellies/plug/online", "false"],
  ],
  rows: [
    { device: "plug", metric: "relay/0", state: "overpower" },
    { device: "plug", metric: "relay/0", value: 1, state: "on" },
    { device: "plug", metric: "relay/0/power", value: 41.5, state: "41.50" },
    { device: "plug", metric: "online", value: 0, state: "false" },
  ],
};

function notification(method: string, params: object): DeviceSample["messages"][number] {
  return ["plus1pm/events/rpc", { src: "plus1pm", dst: "plus1pm/events", method, params }];
}

const shelly: DeviceSample = {
  flow: "shelly",
  messages: [
    notification("NotifyFullStatus", { ts: 2.41, sys: { uptime: 2 }, "switch:0": { id: 0, output: false } }),
    notification("NotifyStatus", { ts: null, "switch:0": { id: 0, output: true }, "script:1": null }),
    notification("NotifyEvent", { ts: 1_777_636_800, events: [{ component: "input:0", event: "single_push" }] }),
    notification("NotifyStatus", {
      ts: 1_777_636_800.04,
      "switch:0": { id: 0, apower: 8.9, aenergy: { total: 6.532, by_minute: [45.2, 0, 0] } },
    }),
  ],
  rows: [
    { device: "plus1pm", component: "switch:0", id: 0, output: false },
    { device: "plus1pm", component: "switch:0", id: 0, output: true },
    {
      at: "2026-05-01T12:00:00.04+00:00",
      device: "plus1pm",
      component: "switch:0",
      id: 0,
      apower: 8.9,
      aenergy_total: 6.532,
      aenergy_by_minute: [45.2, 0, 0],
    },
  ],
};

const esphome: DeviceSample = {
  flow: "esphome",
  messages: [
    ["garage/status", "online"],
    ["garage/debug", "\u001B[0;36m[D][sensor:094]: 'Temperature': Sending state nan\u001B[0m"],
    ["garage/sensor/temperature/state", "nan"],
    ["garage/sensor/temperature/state", "21"],
    ["garage/sensor/temperature/state", "-0.5"],
    ["garage/sensor/address/state", "192.0.2.7"],
    ["garage/switch/heater/command", "TOGGLE"],
    ["garage/switch/heater/state", "ON"],
    ["garage/binary_sensor/door/state", "OFF"],
  ],
  rows: [
    { device: "garage", entity: "temperature", state: "nan" },
    { device: "garage", entity: "temperature", value: 21, state: "21" },
    { device: "garage", entity: "temperature", value: -0.5, state: "-0.5" },
    { device: "garage", entity: "address", state: "192.0.2.7" },
    { device: "garage", entity: "heater", value: 1, state: "ON" },
    { device: "garage", entity: "door", value: 0, state: "OFF" },
  ],
};

const receptions = [
  { gateway_ids: { gateway_id: "roof" }, rssi: -80, snr: 7.25 },
  { gateway_ids: { gateway_id: "packetbroker" }, rssi: -101 },
  { gateway_ids: { gateway_id: "packetbroker" }, rssi: -117, snr: -9.5 },
];

const uplinks: DeviceSample = {
  flow: "uplinks",
  messages: [
    ["v3/farm@ttn/devices/probe/join", { received_at: "2026-05-01T11:59:00Z", join_accept: {} }],
    [
      "v3/farm@ttn/devices/probe/up",
      {
        received_at: "2026-05-01T12:00:00.123456789Z",
        uplink_message: { f_port: 2, frm_payload: "CGb/", decoded_payload: { celsius: 21.5 }, rx_metadata: receptions },
      },
    ],
    ["v3/farm@ttn/devices/probe/up", { received_at: "2026-05-01T12:10:00Z", uplink_message: { f_cnt: 1 } }],
  ],
  rows: [
    { at: "2026-05-01T12:00:00.123456+00:00", device: "probe", f_port: 2, f_cnt: 0, frame: "\\x0866ff", celsius: 21.5 },
    { at: "2026-05-01T12:10:00+00:00", device: "probe", f_port: 0, f_cnt: 1, frame: "\\x" },
  ],
};

const [int16, uint64, float, boolean, bytes] = [2, 8, 9, 11, 17];
const node = { at: "2026-01-01T00:00:00+00:00", group_id: "plant", node: "edge" };
const tank = { ...node, device: "tank" };

const sparkplug: DeviceSample = {
  flow: "sparkplug",
  messages: [
    ["spBv1.0/STATE/scada", { online: true, timestamp: 1_777_636_800_000 }],
    ["spBv1.0/plant/NBIRTH/edge", sparkplugPayload({ name: "Count", alias: 1, type: uint64, long: 0n })],
    [
      "spBv1.0/plant/DBIRTH/edge/tank",
      sparkplugPayload(
        { name: "Key", type: bytes, bytes: Buffer.from([255, 0]) },
        { name: "Level", alias: 2, type: int16, int: 3 },
        { name: "Celsius", alias: 3, type: float, isNull: true },
        { name: "Open", alias: 4, type: boolean, boolean: true },
      ),
    ],
    ["spBv1.0/plant/DCMD/edge/tank", sparkplugPayload({ alias: 4, boolean: false })],
    [
      "spBv1.0/plant/DDATA/edge/tank",
      sparkplugPayload({ alias: 2, int: -12, timestamp: 1_777_636_800_000 }, { alias: 3, float: 21.1 }),
    ],
    ["spBv1.0/plant/NDATA/edge", sparkplugPayload({ alias: 1, long: 2n ** 64n - 1n })],
  ],
  rows: [
    { ...node, metric: "Count", type: "UInt64", number: 0, value: "0" },
    { ...tank, metric: "Key", type: "Bytes", value: "/wA=" },
    { ...tank, metric: "Level", type: "Int16", number: 3, value: "3" },
    { ...tank, metric: "Celsius", type: "Float" },
    { ...tank, metric: "Open", type: "Boolean", value: "true" },
    { ...tank, at: noon, metric: "Level", type: "Int16", number: -12, value: "-12" },
    { ...tank, metric: "Celsius", type: "Float", number: 21.1, value: "21.1" },
    { ...node, metric: "Count", type: "UInt64", number: 2 ** 64, value: "18446744073709551615" },
  ],
};

/** One sample for each recipe that writes to PostgreSQL. */
export const deviceSamples: readonly DeviceSample[] = [
  zigbee,
  tasmota,
  shellyGen1,
  shelly,
  esphome,
  uplinks,
  sparkplug,
];
