// Random traffic for readers with random habits. The seed decides every action, so each broker gets the same history.
import { SeededRandom } from "../../../src/foundation/base/mod.ts";
import { sleep } from "../../soak/wait.ts";
import type { Device, Message } from "../device.ts";
import type { Scenario } from "../scenario.ts";
import { persistent5, type Scene } from "../scene.ts";

const topics = ["a", "b", "c"];
const steps = 30;

async function play(scene: Scene, random: SeededRandom): Promise<void> {
  const pick = <Item>(items: readonly Item[]): Item => items[random.below(items.length)] as Item;
  const anyKind = [{}, { clean: false }, { protocolVersion: 5 } as const, persistent5];
  const publishers: Device[] = [];
  for (const index of [0, 1, 2]) publishers.push(await scene.device(`publisher${index}`, pick(anyKind)));

  const readers: { device: Device; habit: string; topic: string; troubleStep: number; wanted: Message[] }[] = [];
  for (const habit of ["prompt", "slow", "pausing", "batching", "roaming", pick(["slow", "pausing", "roaming"])]) {
    const roams = habit === "roaming";
    const topic = pick(["#", "+", pick(topics)]);
    const qos = roams ? 1 : pick([0, 1, 1, 2] as const);
    const kind = pick(roams ? [{ clean: false }, persistent5] : anyKind);
    const device = await scene.subscriber(`${habit}${readers.length}`, `data/${topic}`, qos, kind);
    if (habit === "slow") device.handlingSeconds = pick([0.005, 0.02]);
    if (habit === "batching") void device.acknowledgeEvery(pick([0.1, 0.4]));
    readers.push({ device, habit, topic, troubleStep: random.below(steps / 2), wanted: [] });
  }

  const publish = (topic: string, qos: 0 | 1 | 2, count: number): void => {
    const messages = pick(publishers).publish(`data/${topic}`, count, { qos, bytes: pick([0, 200, 4000]) });
    for (const reader of readers) {
      // Whether QoS 0 reaches a reader that loses its connection depends on timing.
      if (reader.habit === "roaming" && qos === 0) continue;
      if (reader.topic === topic || !topics.includes(reader.topic)) reader.wanted.push(...messages);
    }
  };
  const pauses: Promise<void>[] = [];
  for (let step = 0; step < steps; step++) {
    for (const { device, habit } of readers.filter(({ troubleStep }) => troubleStep === step)) {
      if (habit === "roaming") device.drop();
      if (habit !== "pausing") continue;
      const pause = sleep(pick([9, 15, 25]));
      device.pauseUntil(pause);
      pauses.push(pause);
    }
    const qos = pick([0, 0, 1, 1, 2] as const);
    publish(pick(topics), qos, pick(qos === 2 ? [1, 5] : [1, 5, 20, 100]));
    await sleep(pick([0, 0.2, 1]));
  }
  for (const topic of topics) publish(topic, 1, 1);
  await Promise.all(pauses);
  await Promise.all(readers.map(({ device, wanted }) => scene.expect([device], "messages", wanted)));
}

export function history(seed: number): Scenario {
  return { kind: "clients", name: `history-${seed}`, run: (scene) => play(scene, new SeededRandom(seed)) };
}
