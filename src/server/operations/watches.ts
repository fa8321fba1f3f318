import { type Logger, unpredictableRandom } from "../../foundation/base/mod.ts";
import type { ConnectionContext } from "../../mqtt/connection/mod.ts";
import type { Client, EventOf, ObservingPoint, TenantChoice } from "../../mqtt/hooks/mod.ts";
import type { Flows } from "../../processing/flow/mod.ts";
import {
  isFailure,
  localName,
  parseFilter,
  qualified,
  tenantField,
  tenantOf,
  type TopicFilter,
  topicMatches,
} from "../../foundation/protocol/mod.ts";
import { type MessageTap, PublishOutcome } from "../../mqtt/session/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";
import { ActivityCollector, bufferedBytesMax } from "./activity-collector.ts";
import { checkedTenant } from "./tenants.ts";
import { type ActivityArgs, type ActivityReport, noActivity } from "./topic-activity.ts";
import { Talkers } from "./talkers.ts";
import { Tracer } from "./tracer.ts";
import {
  noTalkers,
  type SpansReport,
  type TalkersReport,
  type TopArgs,
  type WatchedEvent,
  type WatchKind,
  type WatchReport,
  type WatchArgs,
} from "./watch-args.ts";

/** A watch expires if it is not polled for this long. */
const watchExpiryMilliseconds = 10_000;
/** The expiry of `top` counters, whose callers wait up to a minute between polls. */
const talkersExpiryMilliseconds = 70_000;
/** Maximum concurrent watches per shard and tenant. The least recently polled watch is evicted first. */
const watchesMax = 64;
/** Maximum number of buffered events per watch. */
const eventsMax = 250;
/** Payloads are truncated to this size. */
const shownBytes = 1024;

/** Dependencies of {@link Watches} other than the connection context. */
export interface WatchServices {
  /** Returns precise monotonic milliseconds, not the turn's cached time. */
  readonly now: () => number;
  /** Returns null if this shard runs no flows. */
  readonly flows: () => Flows | null;
}

type WatchTap = Omit<MessageTap, "routed">;

/**
 * Collects live events on one shard, which readers poll several times per second. A flood of events only increments a
 * counter, and unwatched events cost nothing.
 */
export class Watches implements MessageTap {
  readonly #context: ConnectionContext;
  readonly #logger: Logger;
  readonly #watches = new Map<string, Watch>();
  readonly #talkers = new Map<string, { readonly talkers: Talkers; readonly end: () => void; polledAt: number }>();
  readonly #collectors = new Map<string, ActivityCollector>();
  /** The values of `#collectors`, by tenant. */
  #collectorsOf = new Map<string | undefined, ActivityCollector[]>();
  readonly #collectorRoom = { bytes: bufferedBytesMax };
  /** The collectors that receive messages. */
  #taps: readonly WatchTap[] = [];
  /** Null while tracing is inactive. */
  #tracer: Tracer | null = null;
  #spansPolledAt = 0;
  readonly #observers = new Set<WatchTap>();
  readonly #services: WatchServices;

  constructor(context: ConnectionContext, services: WatchServices) {
    this.#context = context;
    this.#services = services;
    this.#logger = context.dependencies.logger;
  }

  /** @throws TypeError if the topic filter is invalid */
  read(args: WatchArgs): WatchReport {
    const { turn } = this.#context;
    const known = this.#watches.get(args.watch);
    // Reinsert the watch to keep the map in least-recently-polled order.
    this.#watches.delete(args.watch);
    const watch = known ?? this.#begin(args);
    watch.polledAt = turn.now;
    this.#watches.set(args.watch, watch);
    if (known === undefined) this.#updateTap();
    return watch.take();
  }

  /** Returns the counts since the first call with the same `watch` ID, highest first. */
  readTalkers({ watch, by, tenant, isLast }: TopArgs): TalkersReport {
    const { hooks } = this.#context.dependencies;
    let known = this.#talkers.get(watch);
    if (known === undefined) {
      if ([...this.#talkers.values()].filter(({ talkers }) => talkers.tenant === tenant).length >= watchesMax)
        return noTalkers;
      const talkers = new Talkers(by, tenant);
      const end = hooks.listen("dropped", ({ clientId, tenant: own, message, count }) => {
        if (by !== "dropped") return;
        const topic = message === null ? null : qualified(message.tenant, message.topic);
        talkers.add(clientId === null ? null : qualified(own, clientId), topic, count);
      });
      known = { talkers, end, polledAt: 0 };
      this.#talkers.set(watch, known);
      this.#updateTap();
      this.#scheduleTalkersExpiry(watch);
    }
    known.polledAt = this.#context.turn.now;
    if (isLast === true) this.#endTalkers(watch);
    return known.talkers.report();
  }

  /** Returns a batch of the topics that were active since the previous call with the same `watch` ID. */
  readActivity({ watch, tenant, follow, end = false }: ActivityArgs): ActivityReport {
    const { turn, dependencies } = this.#context;
    if (end) {
      this.#endCollector(watch);
      return noActivity;
    }
    let collector = this.#collectors.get(watch);
    if (collector === undefined) {
      const { retained } = dependencies;
      collector = new ActivityCollector(checkedTenant(tenant), { retained, room: this.#collectorRoom });
      this.#collectors.set(watch, collector);
      this.#updateTap();
      this.#scheduleCollectorExpiry(watch);
    }
    turn.refreshNow();
    return collector.take(follow, turn.now, dependencies.loop.wallTime());
  }

  /** Returns the spans recorded since the previous call. */
  readSpans(): SpansReport {
    const { turn, dependencies } = this.#context;
    this.#spansPolledAt = turn.now;
    if (this.#tracer === null) {
      const { statistics, loop } = dependencies;
      const { now } = this.#services;
      this.#tracer = new Tracer({ now, wallTime: loop.wallTime, random: unpredictableRandom(), statistics });
      this.#updateTap();
      this.#scheduleSpansExpiry();
    }
    // The flows may have started since the previous call.
    this.#tapFlows();
    return this.#tracer.take();
  }

  /** Passes messages to `observer` until the returned function is called. */
  observe(observer: WatchTap): () => void {
    this.#observers.add(observer);
    this.#updateTap();
    return () => {
      this.#observers.delete(observer);
      this.#updateTap();
    };
  }

  published(publication: Publication): void {
    for (let index = 0; index < this.#taps.length; index++) (this.#taps[index] as WatchTap).published(publication);
    if (this.#tracer !== null) this.#tracer.published(publication);
  }

  routed(publication: Publication, outcome: PublishOutcome | null): void {
    if (this.#tracer !== null) this.#tracer.routed(publication, outcome);
    if (this.#collectors.size === 0) return;
    if (outcome !== PublishOutcome.matched && outcome !== PublishOutcome.unmatched) return;
    const collectors = this.#collectorsOf.get(tenantOf(publication.topic.name));
    if (collectors !== undefined) for (const collector of collectors) collector.add(publication);
  }

  sent(clientId: string, publication: Publication, flags: number): void {
    for (let index = 0; index < this.#taps.length; index++) {
      (this.#taps[index] as WatchTap).sent(clientId, publication, flags);
    }
    if (this.#tracer !== null) this.#tracer.sent(clientId, publication);
  }

  /** Stops all watches. */
  stop(): void {
    for (const name of this.#watches.keys()) this.#end(name);
    for (const name of this.#talkers.keys()) this.#endTalkers(name);
    for (const name of this.#collectors.keys()) this.#endCollector(name);
    this.#endSpans();
  }

  #endCollector(name: string): void {
    this.#collectors.get(name)?.clear();
    this.#collectors.delete(name);
    this.#updateTap();
  }

  #scheduleCollectorExpiry(name: string): void {
    const { turn, dependencies } = this.#context;
    dependencies.loop.after(watchExpiryMilliseconds, () => {
      const collector = this.#collectors.get(name);
      if (collector === undefined) return;
      turn.refreshNow();
      if (turn.now - collector.polledAt >= watchExpiryMilliseconds) this.#endCollector(name);
      else this.#scheduleCollectorExpiry(name);
    });
  }

  #begin(args: WatchArgs): Watch {
    const ofTenant = [...this.#watches].filter(([, { tenant }]) => tenant === args.tenant);
    const [oldest] = ofTenant[0] ?? [];
    if (ofTenant.length >= watchesMax && oldest !== undefined) this.#end(oldest);
    const { hooks, loop } = this.#context.dependencies;
    const watch = new Watch(args, loop.wallTime);
    for (const [point, handler] of listenersOf(watch)) watch.ends.push(hooks.listen(point, handler));
    this.#logger.debug("watch started", { kind: args.kind, clientId: args.clientId, topic: args.topic });
    this.#scheduleExpiry(args.watch);
    return watch;
  }

  #end(name: string): void {
    for (const end of this.#watches.get(name)?.ends ?? []) end();
    this.#watches.delete(name);
    this.#updateTap();
  }

  #scheduleExpiry(name: string): void {
    this.#context.dependencies.loop.after(watchExpiryMilliseconds, () => {
      const watch = this.#watches.get(name);
      if (watch === undefined) return;
      this.#context.turn.refreshNow();
      if (this.#context.turn.now - watch.polledAt >= watchExpiryMilliseconds) this.#end(name);
      else this.#scheduleExpiry(name);
    });
  }

  #endSpans(): void {
    this.#tracer = null;
    this.#updateTap();
    this.#tapFlows();
  }

  #scheduleSpansExpiry(): void {
    const { turn, dependencies } = this.#context;
    dependencies.loop.after(watchExpiryMilliseconds, () => {
      if (this.#tracer === null) return;
      turn.refreshNow();
      if (turn.now - this.#spansPolledAt >= watchExpiryMilliseconds) this.#endSpans();
      else this.#scheduleSpansExpiry();
    });
  }

  #tapFlows(): void {
    const flows = this.#services.flows();
    if (flows !== null) flows.tap = this.#tracer;
  }

  #endTalkers(name: string): void {
    this.#talkers.get(name)?.end();
    this.#talkers.delete(name);
    this.#updateTap();
  }

  #scheduleTalkersExpiry(name: string): void {
    const { turn, dependencies } = this.#context;
    dependencies.loop.after(watchExpiryMilliseconds, () => {
      const known = this.#talkers.get(name);
      if (known === undefined) return;
      turn.refreshNow();
      if (turn.now - known.polledAt >= talkersExpiryMilliseconds) this.#endTalkers(name);
      else this.#scheduleTalkersExpiry(name);
    });
  }

  /** Installs the tap on the publish path, or removes it if no collector needs messages. */
  #updateTap(): void {
    const traces = [...this.#observers, ...[...this.#watches.values()].filter(({ kind }) => kind === "trace")];
    this.#taps = [...traces, ...Array.from(this.#talkers.values(), ({ talkers }) => talkers)];
    const tap = this.#taps.length === 0 && this.#tracer === null ? null : this;
    this.#collectorsOf = Map.groupBy(this.#collectors.values(), ({ tenant }) => tenant);
    // The topic explorer needs no deliveries, so it adds no cost per subscriber.
    this.#context.dependencies.dispatcher.tap = this.#collectors.size > 0 ? this : tap;
    this.#context.publishWriter.tap = tap;
  }
}

class Watch implements WatchTap {
  readonly kind: WatchKind;
  /** Functions that remove the watch's listeners. */
  readonly ends: (() => void)[] = [];
  /** Monotonic milliseconds. */
  polledAt = 0;
  readonly #clientId: string | null;
  readonly tenant: TenantChoice;
  readonly #filter: TopicFilter | null;
  readonly #hasDeliveries: boolean;
  readonly #wallTime: () => number;
  #events: WatchedEvent[] = [];
  #missed = 0;
  /** Caches the last topic match, because consecutive messages often have the same topic. */
  #topic = "";
  #isMatch = false;

  constructor({ kind, clientId, topic, tenant, deliveries = true }: WatchArgs, wallTime: () => number) {
    const target = topic === undefined ? null : parseFilter(topic);
    if (topic !== undefined && target === null) throw new TypeError(`not a topic filter: ${topic}`.slice(0, 200));
    this.kind = kind;
    this.#hasDeliveries = deliveries;
    this.#clientId = clientId ?? null;
    this.tenant = tenant;
    this.#filter = target?.filter ?? null;
    this.#wallTime = wallTime;
  }

  /** Returns true if the watch's filters match the tenant, and the local names of the client and topic. */
  wants(tenant: string | undefined, clientId: string | null, topic: string | null): boolean {
    if (this.tenant !== undefined && (this.tenant ?? undefined) !== tenant) return false;
    if (this.#clientId !== null && this.#clientId !== clientId) return false;
    if (this.#filter === null) return true;
    if (topic === null) return false;
    if (topic !== this.#topic) {
      this.#topic = topic;
      this.#isMatch = topicMatches(this.#filter, topic as Parameters<typeof topicMatches>[1]);
    }
    return this.#isMatch;
  }

  published(publication: Publication): void {
    const { name } = publication.topic;
    const publisherId = localName(publication.publisherId);
    if (!this.wants(tenantOf(name), publisherId, localName(name))) return;
    this.add(() => ({ event: "published", clientId: publisherId, ...shown(publication) }));
  }

  sent(sessionKey: string, publication: Publication, flags: number): void {
    if (!this.#hasDeliveries) return;
    const clientId = localName(sessionKey);
    if (!this.wants(tenantOf(sessionKey), clientId, localName(publication.topic.name))) return;
    const publisherId = localName(publication.publisherId);
    this.add(() => ({ event: "sent", clientId, publisherId, ...shown(publication), qos: (flags >> 1) & 3 }));
  }

  /** @param event called only if the buffer is not full */
  add(event: () => object): void {
    if (this.#events.length >= eventsMax) this.#missed++;
    else this.#events.push({ time: this.#wallTime(), ...event() });
  }

  take(): WatchReport {
    const report = { events: this.#events, missed: this.#missed };
    this.#events = [];
    this.#missed = 0;
    return report;
  }
}

type Listener = readonly [point: ObservingPoint, handler: (event: EventOf<ObservingPoint>) => void];

function listener<Name extends ObservingPoint>(point: Name, handler: (event: EventOf<Name>) => void): Listener {
  return [point, handler];
}

/** Returns the hook listeners for a watch. A trace also receives messages through {@link Watches}. */
function listenersOf(watch: Watch): Listener[] {
  const { kind } = watch;
  const isTrace = kind === "trace";
  const all: Listener[] = [];
  if (kind === "clients" || isTrace) {
    all.push(
      listener("afterConnect", ({ client, sessionPresent }) => {
        if (!watch.wants(client.tenant, client.id, null)) return;
        watch.add(() => ({ event: "connected", ...plain(client), ...(isTrace ? { sessionPresent } : {}) }));
      }),
      listener("disconnected", ({ client, reasonCode, reason }) => {
        if (watch.wants(client.tenant, client.id, null)) {
          watch.add(() => ({ event: "disconnected", ...plain(client), reasonCode, reason }));
        }
      }),
    );
  }
  if (kind === "dropped" || isTrace) {
    all.push(
      listener("dropped", ({ clientId, tenant: own, reason, count, message }) => {
        // A flow that drops a tenant's message is not a client of that tenant.
        if (typeof watch.tenant === "string" && clientId !== null && own === undefined) return;
        const tenant = own ?? message?.tenant;
        const topic = message?.topic ?? null;
        const name = isTrace ? { event: "dropped" } : {};
        if (watch.wants(tenant, clientId, topic))
          watch.add(() => ({ ...name, clientId, ...optional(tenant), reason, count, topic }));
      }),
    );
  }
  if (kind === "denied" || isTrace) {
    all.push(
      listener("denied", (denial) => {
        const name = isTrace ? { event: "denied" } : {};
        if (watch.wants(denial.tenant, denial.clientId, denial.topic ?? null))
          watch.add(() => ({ ...name, ...denial }));
      }),
    );
  }
  if (isTrace) {
    all.push(
      listener("afterSubscribe", ({ client, entries, reasonCodes }) => {
        for (const [index, { filter, qos }] of entries.entries()) {
          const reasonCode = reasonCodes[index] ?? 0;
          const event = isFailure(reasonCode) ? "refused" : "subscribed";
          if (watch.wants(client.tenant, client.id, filter))
            watch.add(() => ({ event, clientId: client.id, ...optional(client.tenant), filter, qos, reasonCode }));
        }
      }),
      listener("afterUnsubscribe", ({ client, filters }) => {
        for (const filter of filters) {
          if (watch.wants(client.tenant, client.id, filter))
            watch.add(() => ({ event: "unsubscribed", clientId: client.id, ...optional(client.tenant), filter }));
        }
      }),
    );
  }
  return all;
}

function optional(tenant: string | undefined): object {
  return tenant === undefined ? {} : { tenant };
}

function plain({ id, tenant, userName, listener: name, remoteAddress, protocolVersion }: Client): object {
  return { clientId: id, ...optional(tenant), userName, listener: name, address: remoteAddress, protocolVersion };
}

/** Copies the payload, because the transport reuses its buffer. */
function shown({ topic, qos, retain, payload }: Publication): object {
  const payloadBytes = payload.length;
  return {
    topic: localName(topic.name),
    ...tenantField(topic.name),
    qos,
    retain,
    payloadBytes,
    payload: Buffer.from(payload.subarray(0, shownBytes)),
  };
}
