import { parseArgs } from "node:util";
import type { TopicFilter } from "../../src/foundation/protocol/mod.ts";
import { Router, type Subscriber } from "../../src/mqtt/router/mod.ts";

const usage = `node bench/publishing/routes.ts [--subscriptions N]

  Measures routing among N subscriptions (default 100,000), half of them with a wildcard: from the topic bytes of a
  PUBLISH to the list of subscribers.

  Prints the lookup time for a cached topic (goal: less than 0.3 us) and for a new topic (goal: less than 20 us),
  which is validated, added to the topic table and matched against the filter tree. Reports the best of five rounds.
  Exits with code 1 if a goal is missed.
`;

const warmMicrosecondsMax = 0.3;
const coldMicrosecondsMax = 20;
const rounds = 5;
const sites = 100;
/** The number of topics that a warm round looks up repeatedly. */
const warmTopics = 1000;
const warmPasses = 200;
const coldTopics = 50_000;

class Client implements Subscriber {
  readonly clientId: string;
  readonly online = true;
  readonly load = 0;
  routeMark = 0;
  routeIndex = 0;

  constructor(clientId: string) {
    this.clientId = clientId;
  }

  mayReceive(): boolean {
    return true;
  }
}

/** Simulates devices at many sites. Each device has its own filter, and every second filter contains a wildcard. */
function filterOf(number: number): string {
  const site = `site/${number % sites}`;
  switch (number % 4) {
    case 0:
      return `${site}/+/${number}/state`;
    case 1:
      return `${site}/device/${number}/#`;
    default:
      return `${site}/device/${number}/state`;
  }
}

function topicOf(number: number): Buffer {
  return Buffer.from(`site/${number % sites}/device/${number}/state`);
}

/** All topics in one buffer, as if received from the network. The last entry of `starts` is the end offset. */
function layOut(topics: readonly Buffer[]): { readonly bytes: Buffer; readonly starts: Int32Array } {
  const starts = new Int32Array(topics.length + 1);
  for (const [index, topic] of topics.entries()) starts[index + 1] = (starts[index] as number) + topic.length;
  return { bytes: Buffer.concat(topics), starts };
}

/** Returns microseconds per lookup. */
function lookUp(router: Router, topics: readonly Buffer[], passes: number): number {
  const { bytes, starts } = layOut(topics);
  let found = 0;
  const before = process.hrtime.bigint();
  for (let pass = 0; pass < passes; pass++) {
    for (let index = 0; index < topics.length; index++) {
      const topic = router.topics.find(bytes, starts[index] as number, starts[index + 1] as number);
      found += router.route(topic).direct.length;
    }
  }
  const nanoseconds = Number(process.hrtime.bigint() - before);
  if (found < topics.length * passes) throw new Error("a topic has no subscriber");
  return nanoseconds / 1000 / (topics.length * passes);
}

function openRouter(subscriptions: number): Router {
  const router = new Router({ topicCacheEntries: 131_072, topicLevelsMax: 128, copyPer: "session" });
  const options = { qos: 0, noLocal: false, retainAsPublished: false, retainHandling: 0 } as const;
  for (let number = 0; number < subscriptions; number++) {
    const target = { filter: filterOf(number) as TopicFilter, shareName: null };
    router.subscribe(new Client(`client ${number}`), target, options, 0);
  }
  return router;
}

function best(of: () => number): number {
  return Math.min(...Array.from({ length: rounds }, of));
}

const { values } = parseArgs({
  options: { subscriptions: { type: "string", default: "100000" }, help: { type: "boolean", default: false } },
});
if (values.help) {
  process.stdout.write(usage);
} else {
  const count = Number(values.subscriptions);
  const numbers = (most: number): Buffer[] =>
    Array.from({ length: Math.min(most, count) }, (_, index) => topicOf(index));
  const router = openRouter(count);
  const warmed = numbers(warmTopics);
  lookUp(router, warmed, warmPasses);
  const warm = best(() => lookUp(router, warmed, warmPasses));
  // Use a new router for each round, so that its cache is cold.
  const cold = best(() => lookUp(openRouter(count), numbers(coldTopics), 1));
  const line = (name: string, microseconds: number, most: number): void =>
    void process.stdout.write(`${name.padEnd(16)}${microseconds.toFixed(3).padStart(8)} us (goal: below ${most} us)\n`);
  process.stdout.write(`${count} subscriptions\n`);
  line("a warm topic", warm, warmMicrosecondsMax);
  line("a cold topic", cold, coldMicrosecondsMax);
  if (warm >= warmMicrosecondsMax || cold >= coldMicrosecondsMax) process.exitCode = 1;
}
