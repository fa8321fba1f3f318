// A fleet that returns to its backlog, beside prompt clients. A seed chooses the site, so that new seeds try
// combinations that no author has thought of.
import { SeededRandom } from "../../../src/foundation/base/mod.ts";
import { sleep } from "../../soak/wait.ts";
import type { Device, Message, PublishOptions } from "../device.ts";
import type { Scenario } from "../scenario.ts";
import { persistent5, type Scene } from "../scene.ts";

interface Site {
  readonly devices: number;
  readonly payloadBytes: number;
  readonly bytesPerSecond: number;
  readonly acknowledges: "promptly" | "in batches" | "late";
  /** The queued messages of each device. */
  readonly backlog: number;
  readonly bodies: "equal" | "different";
  readonly qos: 1 | 2;
  readonly backendBacklog: number;
  readonly memoryMebibytes: number | null;
  readonly shards: number;
}

/** These bounds let a site end within a minute, and fit on one machine with all its references. */
const bounds = { downloadSeconds: 30, fleetBytes: 80_000_000, fleetMessages: 8000, batchedBacklog: 100 };

const lateSeconds = 20;

/** All properties that a broker passes on. */
const properties = {
  payloadFormatIndicator: true,
  messageExpiryInterval: 3600,
  contentType: "text/plain",
  responseTopic: "site/responses",
  correlationData: Buffer.from([0, 255]),
  userProperties: { origin: ["plant", "line"], unit: "°C" },
};

function siteOf(seed: number): Site {
  const random = new SeededRandom(seed);
  const pick = <const Item>(items: readonly Item[]): Item => items[random.below(items.length)] as Item;
  const devices = pick([2, 20, 100, 400, 400]);
  const payloadBytes = pick([100, 2000, 20_000, 200_000, 200_000]);
  const bytesPerSecond = pick([7000, 7000, 50_000, Infinity]);
  const acknowledges = pick(["promptly", "promptly", "in batches", "late"]);
  const deviceBytes = Math.min(bytesPerSecond * bounds.downloadSeconds, bounds.fleetBytes / devices);
  const backlog = Math.min(
    pick([1, 5, 100, 4000]),
    Math.ceil(deviceBytes / (payloadBytes + 200) - 0.5),
    bounds.fleetMessages / devices,
    acknowledges === "in batches" ? bounds.batchedBacklog : Infinity,
  );
  const memoryMebibytes = pick([256, 256, 512, null]);
  const shards = memoryMebibytes === 256 ? 1 : pick([1, 2, 3]);
  const traffic = { bodies: pick(["equal", "different"]), qos: pick([1, 1, 2]), backendBacklog: pick([10, 3000]) };
  return { devices, payloadBytes, bytesPerSecond, acknowledges, backlog, ...traffic, memoryMebibytes, shards };
}

/** Leaves the time in the queue out of the delay. */
function fromNow(messages: readonly Message[]): Message[] {
  return messages.map((message) => ({ ...message, sentAt: performance.now() }));
}

/** Publishes within the Receive Maximum of every broker, which MQTT.js does not observe by itself. */
async function publishAll(publisher: Device, topics: readonly string[], options: PublishOptions): Promise<Message[]> {
  const messages: Message[] = [];
  const remaining = topics.entries();
  const lanes = Array.from({ length: options.qos === 2 ? 20 : 100 }, async () => {
    for (const [index, topic] of remaining)
      [messages[index]] = (await publisher.publishAcked(topic, 1, options)) as [Message];
  });
  await Promise.all(lanes);
  return messages;
}

async function returnTo(
  scene: Scene,
  site: Site,
  device: Device,
  { queued, fleet }: { readonly queued: readonly Message[]; readonly fleet: readonly Device[] },
): Promise<void> {
  const wanted = fromNow(queued);
  device.bytesPerSecond = site.bytesPerSecond;
  const connected = device.reconnect();
  if (site.acknowledges === "late") device.pauseUntil(sleep(lateSeconds));
  await connected;
  if (site.acknowledges === "in batches") void device.acknowledgeEvery(2);
  if (site.acknowledges === "late") await sleep(lateSeconds);
  // In a container, the fleet's messages may not fit into memory together. The wait still counts as delay.
  if (site.memoryMebibytes === null) await scene.expect([device], "backlog", wanted);
  else await scene.expectInTurn(device, "backlog", wanted, fleet);
}

async function play(scene: Scene, site: Site): Promise<void> {
  const { qos, backlog, payloadBytes: bytes } = site;
  const topics = Array.from({ length: site.bodies === "equal" ? 1 : site.devices }, (_, index) => `updates/${index}`);
  const topicOf = (index: number): string => topics[index % topics.length] as string;
  const backend = await scene.subscriber("backend", "readings/#", 1, persistent5);
  const fleet = await Promise.all(
    Array.from({ length: site.devices }, (_, index) =>
      scene.subscriber(`device${index}`, topicOf(index), qos, index % 2 === 0 ? { clean: false } : persistent5),
    ),
  );
  await Promise.all([backend, ...fleet].map((client) => client.disconnect()));

  const office = await scene.device("office", { protocolVersion: 5 });
  const updates = await publishAll(office, Array.from({ length: backlog }, () => topics).flat(), {
    qos,
    bytes,
    properties,
  });
  const readings = await publishAll(
    office,
    Array.from({ length: site.backendBacklog }, () => "readings/old"),
    {},
  );
  const state = await office.publishAcked("state", 1, { retain: true, properties });

  const returns = fleet.map((device, index) => {
    const queued = updates.filter((_, at) => topicOf(at) === topicOf(index));
    return returnTo(scene, site, device, { queued, fleet });
  });
  const promptClients = async (): Promise<void> => {
    await sleep(3);
    const queued = fromNow(readings);
    await backend.reconnect();
    const alarm = office.publish("readings/alarm", 1);
    await Promise.all([scene.expect([backend], "backlog", queued), scene.expect([backend], "alarm", alarm)]);
    await scene.expect(await scene.subscribers("state", 1), "retained state", fromNow(state));
  };
  await Promise.all([...returns, promptClients()]);
}

export function generatedSite(seed: number): Scenario {
  const site = siteOf(seed);
  const { shards, memoryMebibytes } = site;
  return {
    kind: "site",
    name: `site-${seed}`,
    details: Object.entries(site)
      .map(([name, value]) => `${name} ${String(value)}`)
      .join(", "),
    // 0.6.0 serves slow fleets worse than 0.5.0.
    alsoAgainst: "d57727ec",
    setup: {
      akasa: { shards },
      mosquitto: ["max_queued_messages 0"],
      ...(memoryMebibytes !== null && { memoryMebibytes }),
    },
    async run(scene) {
      await scene.watchBystanders(() => play(scene, site));
      scene.combine("device");
    },
  };
}
