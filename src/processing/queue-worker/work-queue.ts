import type { IClientOptions, IPublishPacket, MqttClient } from "mqtt";
import { AkasaError, pause, systemClock, type Timer } from "../../foundation/base/mod.ts";
import { destinationNameProblem } from "../../foundation/config/mod.ts";
import { isTopicFilter, PacketType, ReasonCode } from "../../foundation/protocol/mod.ts";

/** A message of a queue, as {@link workQueue} passes it to its handler. */
export interface Job {
  readonly topic: string;
  readonly payload: Buffer;
  /** The same for each attempt, and unique within the queue. */
  readonly offset: number;
  /** 1 for the first delivery. */
  readonly attempt: number;
  /** Aborted if the connection ends. The broker then redelivers the job, so the handler should stop. */
  readonly signal: AbortSignal;
}

/** Options of {@link workQueue}. */
export interface WorkQueueOptions {
  /** The broker, such as `mqtts://ann:secret@example.org`. Default: as in `connection`, or `mqtt://localhost`. */
  readonly url?: string;
  /** Options of MQTT.js, such as `username`, `password` and `ca`. */
  readonly connection?: object;
  /** A topic filter that narrows the jobs. Default: all jobs. */
  readonly filter?: string;
  /** Stops the worker after its running job. */
  readonly signal?: AbortSignal;
  /** Receives the errors of the handler with their jobs, and connection errors with null. */
  readonly onError?: (error: unknown, job: Job | null) => void;
}

/** Well below the shortest `ack_timeout_seconds`. */
const extendMilliseconds = 400;

const reconnectMilliseconds = 1000;

/**
 * Runs `handler` for one job of a queue at a time, over MQTT 5.0. A job is acknowledged when the handler resolves, and
 * is retried if it throws. The worker extends the deadline in the meantime, and reconnects until `signal` is aborted.
 * @throws AkasaError `broker_unreachable` if the first connection or subscription fails
 * @throws TypeError if the name or the filter is invalid
 */
export async function workQueue(
  name: string,
  handler: (job: Job) => unknown,
  options: WorkQueueOptions = {},
): Promise<void> {
  const { url, filter, signal, onError } = options;
  const problem = destinationNameProblem(name);
  if (problem !== null) throw new TypeError(`name: ${problem}`);
  if (filter !== undefined && !isTopicFilter(filter)) throw new TypeError("filter: expected a topic filter");
  const { connect } = await import("mqtt");
  const given: IClientOptions = options.connection ?? {};
  const properties = { ...given.properties, receiveMaximum: 1, sessionExpiryInterval: 0 };
  const isStopped = (): boolean => signal?.aborted === true;
  for (let isFirst = true; !isStopped(); isFirst = false) {
    // Each connection has its own client, because a late PUBACK on the next connection would delete another job.
    const settings = { ...given, protocolVersion: 5, clean: true, reconnectPeriod: 0, properties } as const;
    const client = url === undefined ? connect({ protocol: "mqtt", ...settings }) : connect(url, settings);
    const connection = new WorkerConnection(client, name, handler, options);
    const cause = await connection.run();
    if (isStopped()) return;
    const error = new AkasaError("broker_unreachable", `queue ${name}: ${describe(cause)}`, { cause });
    if (isFirst && !connection.wasSubscribed) throw error;
    onError?.(error, null);
    // The timers of a clock do not keep the process alive.
    const { port1: port } = new MessageChannel();
    port.ref();
    await pause(systemClock, reconnectMilliseconds);
    port.close();
  }
}

function describe(error: Error): string {
  return error.message === "" && "code" in error ? String(error.code) : error.message;
}

/** Works on a queue until one connection ends. */
class WorkerConnection {
  wasSubscribed = false;
  readonly #client: MqttClient;
  readonly #name: string;
  readonly #handler: (job: Job) => unknown;
  readonly #options: WorkQueueOptions;
  readonly #ended = Promise.withResolvers<Error>();
  /** Aborts the running job. */
  #abort: AbortController | null = null;
  #running: Promise<void> = Promise.resolve();
  #timer: Timer | null = null;

  constructor(client: MqttClient, name: string, handler: (job: Job) => unknown, options: WorkQueueOptions) {
    this.#client = client;
    this.#name = name;
    this.#handler = handler;
    this.#options = options;
  }

  /** Returns why the connection has ended, once no job is running. */
  async run(): Promise<Error> {
    const client = this.#client;
    const { filter, signal } = this.#options;
    const end = this.#ended.resolve;
    const subscription = `$queue/${this.#name}${filter === undefined ? "" : `/${filter}`}`;
    client.on("error", end);
    client.on("close", () => end(new Error("the connection has ended")));
    client.on("connect", () => {
      client.subscribeAsync(subscription, { qos: 1 }).then(([granted]) => {
        if (granted?.qos === 1) this.wasSubscribed = true;
        else end(new Error("the broker does not grant QoS 1"));
      }, end);
    });
    // MQTT.js reads no PINGRESP until this callback is called. With an error, it leaves the PUBACK to the caller.
    client.handleMessage = (packet, callback) => {
      if (packet.qos !== 1 || Number.isNaN(numberIn(packet, "akasa-attempt"))) return callback();
      this.#running = this.#work(packet).catch(end);
      return callback(new Error("acknowledged later"));
    };
    const stop = (): void => void this.#stop(subscription).catch(end);
    signal?.addEventListener("abort", stop);
    const cause = await this.#ended.promise;
    signal?.removeEventListener("abort", stop);
    this.#timer?.cancel();
    this.#abort?.abort(cause);
    client.end(true);
    await this.#running;
    return cause;
  }

  /** Unsubscribes first, because a job that arrives after the last PUBACK would lose an attempt. */
  async #stop(subscription: string): Promise<void> {
    if (this.#client.connected) {
      await this.#client.unsubscribeAsync(subscription);
      await this.#running;
      await this.#client.endAsync();
    }
    this.#ended.resolve(new Error("the worker has stopped"));
  }

  async #work(packet: IPublishPacket): Promise<void> {
    const { topic, payload, messageId = 0 } = packet;
    const { signal } = (this.#abort = new AbortController());
    const [offset, attempt] = [numberIn(packet, "akasa-offset"), numberIn(packet, "akasa-attempt")];
    const job: Job = { topic, payload: Buffer.from(payload), offset, attempt, signal };
    let code: ReasonCode = ReasonCode.success;
    this.#extendLater();
    try {
      await this.#handler(job);
    } catch (error) {
      code = ReasonCode.unspecifiedError;
      this.#options.onError?.(error, job);
    }
    this.#timer?.cancel();
    this.#abort = null;
    const puback = Buffer.of(PacketType.puback << 4, 3, messageId >> 8, messageId & 0xff, code);
    if (!signal.aborted) this.#client.stream.write(puback);
  }

  #extendLater(): void {
    this.#timer = systemClock.after(extendMilliseconds, () => {
      this.#client.publish(`$queue/${this.#name}@extend`, "");
      this.#extendLater();
    });
  }
}

/** The first value of a user property is the broker's. */
function numberIn({ properties }: IPublishPacket, name: string): number {
  return Number([properties?.userProperties?.[name]].flat()[0]);
}
