/** The size of the demo: `full` has about 250 connected clients, and `small` about 20. The topics are the same. */
export type Scale = "full" | "small";

/** The names of the demo's situations. They are the same at every scale. */
export const scene = {
  /** JSON with a numeric field that changes every second. */
  temperature: { topic: "zigbee2mqtt/living-room", field: "temperature", publisherId: "zigbee2mqtt" },
  /** A payload that is a plain number. */
  number: { topic: "home/energy/power" },
  /** A retained PNG image. */
  image: { topic: "home/camera/front-door/snapshot" },
  /** Bytes in no known format. */
  binary: { topic: "factory/line-1/plc/registers" },
  cbor: { topic: "factory/line-2/oven/status" },
  sparkplug: { topic: "spBv1.0/factory/NDATA/edge-1" },
  /** Messages with a Content Type, User Properties, a Response Topic and Correlation Data. */
  properties: { topic: "factory/orders/next", publisherId: "order-system" },
  /** A topic level with many children, each with a retained `status`. */
  devices: { topic: "devices", children: 250 },
  /** Retained messages that no client publishes or reads any more. */
  obsolete: { topic: "legacy", filter: "legacy/#", messages: 36 },
  /** A subscriber whose filter differs from the topic in the case of one letter. */
  nearMiss: {
    clientId: "garage-light",
    filter: "home/Garage/door",
    topic: "home/garage/door",
    publisherId: "garage-door",
  },
  /** A client that subscribes to `home/#`, but may not receive one topic. The rule is intended. */
  deniedReceive: { clientId: "guest-display", userName: "guest", topic: "home/alarm/state" },
  /** A client that retries with an outdated password. */
  wrongPassword: { clientId: "thermostat-attic", userName: "thermostat" },
  /** The client that publishes far more than any other. */
  flood: { clientId: "vibration-sensor-7", topic: "factory/line-1/press/vibration" },
  /** A connected client that acknowledges slowly, and so always has a backlog. */
  slowConsumer: { clientId: "historian", topic: "factory/line-1/counter" },
  /** Offline sessions of one user. One more client of this user is connected. */
  offline: { userName: "tablet", sessions: 20, clientId: "tablet-03", connectedClientId: "tablet-kitchen" },
  /** The offline session with the longest queue. */
  longestQueue: { clientId: "tablet-12", messages: 400 },
  /** Two devices with one client identifier. Systems with a single loopback address use 127.0.0.1 for both. */
  conflict: { clientId: "esp32-sensor", addresses: ["127.0.0.21", "127.0.0.22"] },
  /** A running flow that writes to a file. */
  flow: { name: "machine-readings", connection: "archive", filter: "factory/+/+/reading" },
  rule: { name: "plausible-readings" },
  /** A stream with a reader that keeps up, and a reader that falls behind. */
  stream: {
    name: "readings",
    filter: "factory/+/+/reading",
    readerId: "oven-monitor",
    laggingReaderId: "quality-report",
  },
  /** A queue whose workers reject a few jobs. */
  queue: { name: "labels", topic: "factory/shipping/label", workerIds: ["printer-1", "printer-2"], deadLetters: 3 },
} as const;

/** The users in the broker's password file. */
export const userNames = ["demo", "device", "factory", "guest", "home", "tablet", "thermostat"] as const;

/** One of {@link userNames}. */
export type UserName = (typeof userNames)[number];
