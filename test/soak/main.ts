// `npm run soak`: runs the real command for a long time under a seeded mix of load and idle periods.
import assert from "node:assert/strict";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { reportSkippedRun } from "../../scripts/expected-skips.ts";
import { type Random, SeededRandom } from "../../src/foundation/base/mod.ts";
import { SkipTest, temporaryFolder } from "../kit/mod.ts";
import { activities, type Activity, openClient } from "./activities.ts";
import { type BrokerProcess, Deployment, type SetupName, setups } from "./deployment.ts";
import { keepsGrowing, mediansOfThirds, type ResourceUse, sampleResourceUse } from "./resource-use.ts";
import { poll, withTimeout } from "./wait.ts";

/** In a shorter run, memory and disk use are still warming up, so they are printed and not judged. */
const growthMinutesMin = 20;

const usage = `npm run soak -- [--minutes N] [--seed N] [--verbose] [setup...]

Setups: ${Object.keys(setups).join(", ")}. The chosen setups run concurrently; the default is all of them.
  --minutes N   how long to run; default 30. Every activity runs at least once
  --seed N      repeats the activities of an earlier run; default: random
  --verbose     prints memory and disk use after each activity

Fails if a broker exits, logs an error, disconnects an idle client, or loses, repeats or reorders a message.
Runs of ${growthMinutesMin} minutes or more also fail if memory or disk use keeps growing. Needs Linux.
`;

interface SoakOptions {
  readonly minutes: number;
  readonly seed: number;
  readonly verbose: boolean;
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Every activity once, in random order, so that each part of a run has the same mix. */
function shuffledActivities(random: Random): [string, Activity][] {
  const left: [string, Activity][] = Object.entries(activities);
  return left.slice().flatMap(() => left.splice(random.below(left.length), 1));
}

/** Runs activities until the time is over. Returns the resource use after each of them. */
async function runActivities(
  name: SetupName,
  brokers: readonly BrokerProcess[],
  { minutes, seed, verbose }: SoakOptions,
): Promise<ResourceUse[]> {
  const random = new SeededRandom(seed);
  const end = performance.now() + minutes * 60_000;
  // These two clients stay connected for the whole run, and exchange one message after each activity.
  const session = { clientId: "resident", clean: false, properties: { sessionExpiryInterval: 3600 } };
  const subscriber = await openClient(brokers[0] as BrokerProcess, session);
  const { client: publisher } = await openClient(brokers.at(-1) as BrokerProcess);
  await subscriber.client.subscribeAsync("heartbeat", { qos: 2 });
  const samples: ResourceUse[] = [];
  let messages = 0;
  const runStep = async (activity: Activity, step: number): Promise<void> => {
    messages += await activity({ brokers, random, step });
    assert.ok(subscriber.client.connected && publisher.connected, "an idle client was disconnected");
    await publisher.publishAsync("heartbeat", `${step}`, { qos: 2 });
    await poll("the heartbeat", () => subscriber.received.length >= step);
    assert.equal(subscriber.received.at(-1)?.payload.toString(), `${step}`);
    assert.equal(subscriber.received.length, step);
  };
  do {
    for (const [activityName, activity] of shuffledActivities(random)) {
      const step = samples.length + 1;
      await withTimeout(activityName, runStep(activity, step)).catch((error: unknown) => {
        throw new Error(`step ${step} (${activityName}) failed`, { cause: error });
      });
      samples.push(sampleResourceUse(brokers));
      if (verbose) print(`${name}: ${step} ${activityName} ${JSON.stringify(samples.at(-1))}`);
    }
  } while (performance.now() < end);
  await Promise.all([subscriber.client.endAsync(), publisher.endAsync()]);
  print(`${name}: ${samples.length} activities, ${messages} messages verified`);
  return samples;
}

async function soak(name: SetupName, options: SoakOptions): Promise<void> {
  await using deployment = await Deployment.start(name, join(temporaryFolder("soak"), name));
  const samples = await Promise.race([runActivities(name, deployment.brokers, options), deployment.crashed]).finally(
    () => {
      for (const line of deployment.loggedErrors().slice(0, 10)) print(`${name}: ${line}`);
    },
  );
  const growing = (["brokerRss", "etcdRss", "disk"] as const).filter((resource) => {
    const series = samples.map((sample) => sample[resource]);
    const [medians, peak] = [mediansOfThirds(series).join(", "), Math.max(...series)];
    if (peak > 0) print(`${name}: ${resource} in MB, medians of thirds: ${medians}; peak: ${peak}`);
    return options.minutes >= growthMinutesMin && keepsGrowing(series);
  });
  await deployment.stop();
  if (growing.length > 0) throw new Error(`still growing: ${growing.join(", ")}`);
}

function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined ? error.message : `${error.message}: ${describeError(error.cause)}`;
}

/** Returns the exit code. */
async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      minutes: { type: "string", default: "30" },
      seed: { type: "string", default: `${Math.floor(Math.random() * 1e9)}` },
      verbose: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  const options = { minutes: Number(values.minutes), seed: Number(values.seed), verbose: values.verbose };
  const names = positionals.length === 0 ? Object.keys(setups) : positionals;
  const valid =
    options.minutes >= 0 && Number.isInteger(options.seed) && names.every((name) => Object.hasOwn(setups, name));
  if (values.help || !valid) {
    process.stdout.write(usage);
    return values.help ? 0 : 2;
  }
  print(`soak test: ${options.minutes} minutes, seed ${options.seed}`);
  const failures = await Promise.all(
    names.map(async (name) => {
      try {
        await soak(name as SetupName, options);
        print(`✔ ${name}`);
        return false;
      } catch (error) {
        if (error instanceof SkipTest) return !reportSkippedRun(name, error.message);
        print(`✖ ${name}: ${describeError(error)}`);
        return true;
      }
    }),
  );
  return failures.includes(true) ? 1 : 0;
}

// After a failure, clients of the failed activity may still be open.
process.exit(await main());
