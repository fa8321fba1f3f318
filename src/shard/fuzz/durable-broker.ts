import { ManualClock, silentLogger, systemClock } from "../../base/mod.ts";
import type { ConfigSettings } from "../../config/mod.ts";
import { DiskStore, LocalJournal } from "../../store/mod.ts";
import { restoreShard } from "../restore-shard.ts";
import { MemoryBroker, type MemoryBrokerDependencies } from "./memory-broker.ts";
import type { MemoryClient } from "./memory-client.ts";

/** A shard without sockets on a data directory. It can be stopped and restarted at a later time. */
export class DurableBroker extends MemoryBroker {
  readonly journal: LocalJournal;

  private constructor(settings: ConfigSettings, journal: LocalJournal, services: MemoryBrokerDependencies) {
    super(settings, { ...services, journal });
    this.journal = journal;
  }

  /** @param secondsLater time since the first broker on this directory started */
  static async start(
    folder: string,
    secondsLater = 0,
    settings: ConfigSettings = {},
    replaced: MemoryBrokerDependencies = {},
  ): Promise<DurableBroker> {
    const clock = new ManualClock(1_700_000_000_000 + secondsLater * 1000);
    const services = { clock, pace: systemClock, logger: silentLogger };
    const journal = new LocalJournal(await DiskStore.open(folder), { storeBytesMax: 1e12 }, services);
    const broker = new DurableBroker(settings, journal, { ...replaced, clock });
    await restoreShard(broker.shard, journal, silentLogger);
    return broker;
  }

  /** Shuts down cleanly. Unlike the base class, advances the clock too little for sessions to expire. */
  override async [Symbol.asyncDispose](): Promise<void> {
    const progress = { stopped: false };
    const stopping = this.shard.stop(0).then(() => {
      progress.stopped = true;
    });
    while (!progress.stopped) {
      await this.settled();
      this.clock.advance(1);
    }
    await stopping;
  }

  /** Waits until the client has received `count` packets, and returns their summaries. */
  async words(client: MemoryClient, count: number): Promise<string[]> {
    while (client.inbox.length < count) await this.settled();
    return client.words();
  }

  /** Resolves when everything recorded is durable and acknowledged. */
  async stored(): Promise<void> {
    await this.settled();
    await this.journal.settled();
    await this.settled();
  }

  /** A client whose session lasts `seconds`. */
  async persistent(
    clientId: string,
    seconds = 1000,
    change: Parameters<MemoryClient["connect"]>[1] = {},
  ): Promise<MemoryClient> {
    const client = this.stream();
    client.connect(clientId, { cleanStart: false, properties: { sessionExpiryInterval: seconds }, ...change });
    while (client.inbox.length === 0) await this.settled();
    return client;
  }
}
