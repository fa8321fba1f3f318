import { ManualClock, SeededRandom, silentLogger, TimerWheel } from "../../base/mod.ts";
import { HookRunner } from "../../hooks/mod.ts";
import { parseFilter, type Qos, type SubscriptionOptions } from "../../protocol/mod.ts";
import { Router, type SharedStrategy } from "../../router/mod.ts";
import { MemoryJournal, MemoryRetainedStore, type Publication } from "../../store/mod.ts";
import type { ArmedWill } from "../will.ts";
import { Dispatcher } from "../dispatcher.ts";
import { DurabilityLevels } from "../durability-levels.ts";
import type { Session } from "../session.ts";
import { SessionRegistry } from "../registry.ts";
import type { SessionSettings } from "../settings.ts";
import { Statistics } from "../statistics.ts";
import { publicationOf } from "./test-publication.ts";
import { TestClientWriter } from "./test-client-writer.ts";

/** CONNECT options for a test. The default is a new session that ends with its connection. */
export interface OpenOptions {
  readonly cleanStart?: boolean;
  readonly expirySeconds?: number;
  readonly will?: { readonly topic: string; readonly delaySeconds: number; readonly qos?: Qos };
  readonly writer?: TestClientWriter;
}

/** The layers below the connection, with a manual clock. */
export class TestBroker {
  readonly clock: ManualClock = new ManualClock();
  readonly statistics: Statistics = new Statistics();
  readonly router: Router = new Router({ topicCacheEntries: 64, topicLevelsMax: 20, copyPer: "session" });
  readonly retained: MemoryRetainedStore = new MemoryRetainedStore({ messagesMax: 1000, bytesMax: 10_000_000 });
  readonly wheel: TimerWheel = new TimerWheel(100, 0, (error) => {
    throw error;
  });
  readonly dispatcher: Dispatcher;
  readonly registry: SessionRegistry;
  readonly hooks: HookRunner = new HookRunner({ clock: this.clock, logger: silentLogger });
  readonly #steps: (() => boolean)[] = [];

  constructor(settings: Partial<SessionSettings> = {}) {
    const sharedStrategy: SharedStrategy = "round_robin";
    const merged: SessionSettings = {
      queuedMessagesMax: 100,
      storedMessagesMax: 0,
      queuedBytesMax: 1_000_000,
      queuedBytesOfAllMax: 10_000_000,
      sessionExpirySecondsMax: 0xffff_ffff,
      sharedStrategy,
      sharedInflightMax: 128,
      readAheadBytesMax: 1_000_000,
      ...settings,
    };
    const { router, statistics, retained, wheel, hooks } = this;
    const durability = { journal: new MemoryJournal(), levels: new DurabilityLevels([]) };
    this.dispatcher = new Dispatcher({
      router,
      retained,
      statistics,
      hooks,
      settings: merged,
      random: new SeededRandom(1),
      now: () => this.clock.now(),
      workLater: (step) => void this.#steps.push(step),
      ...durability,
    });
    this.registry = new SessionRegistry({
      router,
      dispatcher: this.dispatcher,
      settings: merged,
      statistics,
      hooks,
      loop: {
        now: () => this.clock.now(),
        wallTime: () => this.clock.wallTime(),
        wheel,
        after: (milliseconds, run) => this.clock.after(milliseconds, run),
        wake: () => {},
        workLater: (step) => void this.#steps.push(step),
      },
      journal: durability.journal,
      onUnreadable: () => {},
      onSurrender: () => {},
      allShardsReady: () => true,
    });
  }

  open(clientId: string, options: OpenOptions = {}): { session: Session; present: boolean; writer: TestClientWriter } {
    const writer = options.writer ?? new TestClientWriter();
    const { cleanStart = true, expirySeconds = 0 } = options;
    const will = options.will === undefined ? null : armed(options.will);
    const { session, present } = this.registry.open({
      clientId,
      cleanStart,
      expirySeconds,
      writer,
      permissions: null,
      will,
    });
    session.rewind();
    session.pump();
    return { session, present, writer };
  }

  subscribe(session: Session, text: string, options: Partial<SubscriptionOptions> = {}): void {
    const target = parseFilter(text);
    if (target === null) throw new Error(`${text} is not a valid filter`);
    const all = { qos: 2, noLocal: false, retainAsPublished: false, retainHandling: 0, ...options } as const;
    session.subscriptions.add(this.router.subscribe(session, target, all, 0));
  }

  publish(topic: string, payload: string, qos: Qos = 1, expirySeconds = -1): void {
    this.send(publicationOf(topic, payload, qos, { seconds: expirySeconds, receivedAt: this.clock.now() }));
  }

  send(publication: Publication): void {
    this.dispatcher.publish(publication, this.router.topics.findName(publication.topic.name));
  }

  /** Runs one step of deferred work. Returns false if there was none. */
  workStep(): boolean {
    const [step] = this.#steps;
    if (step === undefined) return false;
    if (step()) this.#steps.shift();
    return true;
  }

  /** Advances time tick by tick, as the shard does. */
  advance(seconds: number): void {
    for (let left = seconds * 1000; left > 0; left -= 100) {
      this.clock.advance(Math.min(left, 100));
      this.wheel.advance(this.clock.now());
    }
  }
}

function armed({ topic, delaySeconds, qos = 1 }: NonNullable<OpenOptions["will"]>): ArmedWill {
  return { publication: publicationOf(topic, "will", qos), delaySeconds };
}
