// Real programs with their default settings.
import { systemClock } from "../../../src/foundation/base/mod.ts";
import { startMosquitto } from "../../kit/mosquitto.ts";
import { mosquittoSub, type RealClient, run } from "../../kit/real-clients.ts";
import { ShapedProxy } from "../../kit/shaped-proxy.ts";
import { sleep } from "../../soak/wait.ts";
import type { Scenario } from "../scenario.ts";
import { persistent5, type Scene, untilSubscribed } from "../scene.ts";
import { Telegraf } from "../telegraf.ts";

/** With a persistent session, Telegraf acknowledges at each flush. */
async function telegrafMixedQos(scene: Scene): Promise<void> {
  await using telegraf = new Telegraf("telegraf");
  await telegraf.start(scene, ["qos = 1", "persistent_session = true", 'client_id = "telegraf"']);
  const gateway = await scene.device("gateway");
  await untilSubscribed(gateway, telegraf);
  const readings = gateway.publish("plant/readings", 600, { qos: 1 });
  await scene.expect([telegraf], "states", await gateway.stream("plant/states", { perSecond: 20, seconds: 20 }));
  // mosquitto sends 20 messages per flush, and would take five minutes.
  if (scene.broker.version.main !== null) await scene.expect([telegraf], "readings", readings);
}

async function telegrafOutage(scene: Scene): Promise<void> {
  await using telegraf = new Telegraf("telegraf");
  await telegraf.start(scene);
  const gateway = await scene.device("gateway");
  await untilSubscribed(gateway, telegraf);
  telegraf.isDatabaseDown = true;
  const readings = gateway.stream("plant/readings", { perSecond: 500, seconds: 45 }, { bytes: 150 });
  await sleep(30);
  telegraf.isDatabaseDown = false;
  await scene.expect([telegraf], "readings", await readings);
}

/** Jobs wait for an offline worker, and an operator looks at one of them. */
async function lookAtJobs(scene: Scene, subscribe: (args: string[]) => RealClient): Promise<void> {
  const worker = await scene.device("worker", persistent5);
  await worker.subscribe("jobs", 1, "workers");
  await worker.disconnect();
  const jobs = await (await scene.device("backend")).publishAcked("jobs", 500);
  const address = ["-h", "127.0.0.1", "-p", `${scene.broker.port}`];
  const operator = subscribe([...address, "-t", `$share/workers/${scene.prefix}/jobs`, "-C", "1", "-W", "5"]);
  const { exitCode, output, errors } = await operator.finished;
  // 27 is the exit code of the timeout.
  if (exitCode !== 0 && exitCode !== 27) throw new Error(errors);
  await worker.reconnect();
  await scene.expect(
    [worker],
    "unprinted jobs",
    jobs.filter(({ id }) => !output.includes(`"${id}"`)),
  );
}

function lookWithOwnCommand(scene: Scene): Promise<void> {
  const { main } = scene.broker.version;
  return lookAtJobs(scene, main === null ? mosquittoSub : (args) => run(process.execPath, [main, "sub", ...args]));
}

/** A mosquitto at a remote site fetches messages over a mobile link. */
async function slowBridge(scene: Scene): Promise<void> {
  await using link = await ShapedProxy.start(systemClock, { host: "127.0.0.1", port: scene.broker.port });
  Object.assign(link, { bytesPerSecond: 32_000, delayMilliseconds: 100, burstMilliseconds: 1000 });
  const remote = await startMosquitto([
    "connection plant",
    `address 127.0.0.1:${link.port}`,
    `topic ${scene.prefix}/plant/# in 1`,
  ]);
  await using _ = { [Symbol.asyncDispose]: () => remote.stop() };
  const reader = await scene.subscriber("remote", "plant/#", 0, { port: remote.port });
  const gateway = await scene.device("gateway");
  await untilSubscribed(gateway, reader);
  const readings = gateway.publish("plant/readings", 600, { qos: 1, bytes: 600 });
  await scene.expect([reader], "states", await gateway.stream("plant/states", { perSecond: 10, seconds: 10 }));
  await scene.expect([reader], "readings", readings);
  await reader.disconnect();
}

export const programs: readonly Scenario[] = [
  { kind: "clients", name: "telegraf-mixed-qos", run: telegrafMixedQos },
  { kind: "clients", name: "telegraf-outage", run: telegrafOutage },
  { kind: "clients", name: "look-with-mosquitto-sub", run: (scene) => lookAtJobs(scene, mosquittoSub) },
  { kind: "clients", name: "look-with-own-command", run: lookWithOwnCommand },
  { kind: "clients", name: "slow-bridge", run: slowBridge },
];
