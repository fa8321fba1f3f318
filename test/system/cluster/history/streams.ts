// The checks "streams have everything, in one order" and "each job is completed, by one worker at a time".
import { systemClock, type Timer } from "../../../../src/foundation/base/mod.ts";
import type { ConfigSettings } from "../../../../src/foundation/config/mod.ts";
import { akasaMain } from "../../../kit/akasa-main.ts";
import type { ClusterMachines } from "../../../kit/cluster-machines.ts";
import { run } from "../../../kit/mod.ts";
import type { Changes } from "./changes.ts";
import type { Endpoint, Publisher } from "./clients.ts";
import { Judge } from "./judge.ts";
import { keyedPurge, keyedSettings, KeyedWorkload } from "./keyed-workload.ts";
import { type Consumer, QueueWorker, StreamReader } from "./stream-clients.ts";
import { QueueJudge, StreamJudge } from "./stream-judge.ts";

const jobTopic = "history/a";

/** No job times out during a history, so the cluster itself must release the jobs of a failed node. */
export const streamSettings: ConfigSettings = {
  streams: { ...keyedSettings.streams, history: { filter: "history/#" } },
  queues: {
    ...keyedSettings.queues,
    jobs: { filter: jobTopic, max_attempts: 1_000_000, ack_timeout_seconds: 86_400, retry_delay_seconds: 0 },
  },
};

/** Interval at which clients reconnect or ping. */
const tickMilliseconds = 250;

/** A persistent reader that moves between the nodes, and one worker on each node. */
export class StreamCheck {
  readonly #endpoints: readonly Endpoint[];
  readonly #changes: Changes;
  readonly #stream = new StreamJudge();
  readonly #queue = new QueueJudge();
  /** Gets each message of the stream once, in offset order. */
  readonly #contents = new Judge("the stream");
  readonly #reader: StreamReader;
  readonly #workers: readonly QueueWorker[];
  /** The clients that stay on one node, with their nodes. */
  readonly #stationary = new Map<Consumer, Endpoint>();
  readonly #keyed: KeyedWorkload;
  #moves = 0;
  /** The offset up to which {@link #contents} has the messages, and up to which all nodes have been compared. */
  #judgedTo = 0;
  #comparedTo = 0;
  /** All jobs with lower numbers are completed. */
  #nextJob = 0;
  #timer: Timer | null = null;

  constructor(endpoints: readonly Endpoint[], changes: Changes) {
    this.#endpoints = endpoints;
    this.#changes = changes;
    const onChange = (): void => changes.tell();
    this.#reader = new StreamReader("stream-reader", this.#stream, { stream: "history", isPersistent: true, onChange });
    this.#workers = endpoints.map((endpoint, node) => {
      const worker = new QueueWorker(`worker-${node}`, this.#queue, { queue: "jobs", onChange });
      this.#stationary.set(worker, endpoint);
      return worker;
    });
    this.#keyed = new KeyedWorkload(endpoints.length, onChange);
    for (const [index, client] of this.#keyed.clients.entries())
      this.#stationary.set(client, endpoints[index % endpoints.length] as Endpoint);
    this.#tick();
  }

  /** Makes the persistent reader resume on the next node. */
  moveReader(): void {
    this.#reader.cut();
  }

  /** Call while nothing is published, and all nodes are running. */
  async check(publishers: readonly Publisher[]): Promise<void> {
    const published = new Map(publishers.map(({ topic, acknowledged }) => [topic, acknowledged]));
    this.#keyed.drain();
    await this.#checkContents(published);
    await this.#compareNodes();
    await this.#checkJobs(published.get(jobTopic) ?? 0);
    const faults = [...this.#stream.faults, ...this.#contents.faults, ...(await this.#checkKeys())];
    if (faults.length > 0) throw new Error(faults.slice(0, 10).join("\n"));
  }

  /** Continues the keyed workload, which {@link check} has stopped. */
  resume(): void {
    this.#keyed.resume();
  }

  /** Purges one key of the keyed stream, with a command on this machine. */
  async purge(machines: ClusterMachines, machine: number): Promise<void> {
    const keyed = this.#keyed;
    keyed.drain();
    await this.#changes.until(
      () => keyed.isDrained,
      () => `each key is finished before a purge (${keyed.progress})`,
    );
    const argv = [akasaMain, "streams", "purge", keyedPurge.name, "--filter", keyedPurge.filter, "--yes"];
    const command = [process.execPath, ...argv, "--data-dir", machines.dataOf(machine)];
    const [program = "", ...args] = machines.site.at(machine, command);
    let lastErrors = "";
    const attempt = async (): Promise<true | null> => {
      const { exitCode, errors } = await run(program, args).finished;
      lastErrors = errors;
      return exitCode === 0 || null;
    };
    await this.#changes.attempts(attempt, () => `a purge succeeds (${lastErrors.trim()})`);
    keyed.purged();
    keyed.resume();
  }

  end(): void {
    this.#timer?.cancel();
    for (const client of [this.#reader, ...this.#stationary.keys()]) client.cut();
  }

  async #checkContents(published: ReadonlyMap<string, number>): Promise<void> {
    const missing = (): string[] => {
      for (const { topic, number } of this.#stream.messages.slice(this.#judgedTo, this.#reader.next).filter(Boolean)) {
        // Only the publisher of history/b uses QoS 1, and may therefore append a message twice.
        this.#contents.take({ topic, number, qos: topic === "history/b" ? 1 : 2 });
      }
      this.#judgedTo = this.#reader.next;
      return this.#contents.missing(published);
    };
    await this.#changes.attempts(
      async () => missing().length === 0 || null,
      () =>
        `the stream has all acknowledged messages (${[...missing(), ...this.#stream.faults.slice(0, 5)].join("; ")})`,
    );
  }

  /** Replays the messages of this round on each node. */
  async #compareNodes(): Promise<void> {
    const options = { stream: "history", from: this.#comparedTo, isPersistent: false };
    const readers = this.#endpoints.map((endpoint, node) => {
      const name = `replay-${options.from}-${node}`;
      const reader = new StreamReader(name, this.#stream, { ...options, onChange: () => this.#changes.tell() });
      this.#stationary.set(reader, endpoint);
      reader.connect(endpoint);
      return reader;
    });
    await this.#changes.until(
      () => readers.every(({ next }) => next >= this.#judgedTo),
      () => `each node replays the stream up to ${this.#judgedTo} (${readers.map(({ next }) => next).join(", ")})`,
    );
    this.#comparedTo = this.#judgedTo;
    for (const reader of readers) {
      this.#stationary.delete(reader);
      reader.cut();
    }
  }

  async #checkKeys(): Promise<string[]> {
    const keyed = this.#keyed;
    await this.#changes.until(
      () => keyed.isDrained,
      () => `each key is finished (${keyed.progress})`,
    );
    const pairs = this.#endpoints.map((endpoint, node) => {
      const pair = keyed.replays(`replay-${this.#comparedTo}-${node}`);
      for (const replay of pair) this.#stationary.set(replay, endpoint);
      return pair;
    });
    await this.#changes.until(
      () => pairs.flat().every(({ history }) => history !== null),
      () => "each node replays the keyed streams",
    );
    for (const replay of pairs.flat()) {
      this.#stationary.delete(replay);
      replay.cut();
    }
    return pairs.flatMap((pair) => keyed.faultsOf(pair));
  }

  async #checkJobs(jobs: number): Promise<void> {
    for (const worker of this.#workers) worker.finish();
    const areCompleted = (): boolean => {
      while (this.#queue.isCompleted(jobTopic, this.#nextJob)) this.#nextJob++;
      return this.#nextJob >= jobs;
    };
    await this.#changes.until(areCompleted, () => `job ${this.#nextJob} of ${jobs} is completed`);
    await this.#changes.until(
      () => this.#queue.conflicts().length === 0,
      () => `a failure explains each redelivery (${this.#queue.conflicts().slice(0, 5).join("; ")})`,
    );
    for (const worker of this.#workers) worker.hold();
  }

  #tick(): void {
    const reader = this.#reader;
    if (!reader.connected) reader.connect(this.#endpoints[this.#moves++ % this.#endpoints.length] as Endpoint);
    for (const [client, endpoint] of this.#stationary) client.connect(endpoint);
    for (const client of [reader, ...this.#stationary.keys()]) client.ping();
    this.#timer = systemClock.after(tickMilliseconds, () => this.#tick());
  }
}
