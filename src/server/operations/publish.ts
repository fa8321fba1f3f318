import { isIntendedDrop, type Loop, timedOut, within } from "../../foundation/base/mod.ts";
import { encodeForwardedProperties } from "../../foundation/codec/mod.ts";
import type { OutgoingMessage, PublishReport } from "../../mqtt/hooks/mod.ts";
import { noProperties } from "../../foundation/protocol/mod.ts";
import type { Router, Topic } from "../../mqtt/router/mod.ts";
import {
  type Discard,
  type Dispatcher,
  dropReasonNames,
  noteDiscarded,
  PublishOutcome,
} from "../../mqtt/session/mod.ts";
import { LivePublication, type Publication } from "../../storage/store/mod.ts";
import type { OperationShard } from "./operation.ts";
import type { CheckedMessage } from "./server-message-checks.ts";
import { routedTopicOf, sessionKeyOf } from "./tenants.ts";

/** The report of a message that was not published. */
export const refused: PublishReport = Object.freeze({ outcome: "refused" });

const reports: ReadonlyMap<PublishOutcome, PublishReport> = new Map<PublishOutcome, PublishReport>([
  [PublishOutcome.matched, Object.freeze({ outcome: "matched" })],
  [PublishOutcome.unmatched, Object.freeze({ outcome: "unmatched" })],
]);

const refusals: ReadonlyMap<PublishOutcome, Discard> = new Map<PublishOutcome, Discard>([
  [PublishOutcome.storeRefused, { cause: "store", reason: "the message cannot be stored now" }],
  [
    PublishOutcome.queueRefused,
    { cause: "limit", reason: "the queue of a subscriber or flow, or a work queue, is full" },
  ],
  [PublishOutcome.retainRefused, { cause: "limit", reason: "retained message limit reached" }],
]);

/** How long a message waits for shards that are still starting. New connections wait equally long. */
const shardsReadyTimeoutMilliseconds = 5000;

/** Interval at which a batch whose messages are crossing a link checks whether it may still wait. */
const crossingPollMilliseconds = 100;

/**
 * Publishes a message from the server. Resolves when the message is committed at its durability level.
 * @throws TypeError synchronously, if the message is invalid
 */
export function publish(shard: OperationShard, message: OutgoingMessage): Promise<PublishReport> {
  if (shard.checks === null || message.topic.startsWith("$SYS/")) return publishChecked(shard, message);
  // A guard must not keep an operator from deleting a retained message.
  if (message.retain === true && (message.payload?.length ?? 0) === 0)
    return shard.checks.skip().then(() => publishChecked(shard, message));
  return check(shard, message).then((result) => {
    if (result.kind === "passed") return publishChecked(shard, result.message);
    discardFailed(shard, message, result);
    return result.kind === "busy" ? refused : { outcome: "refused", reason: result.reason };
  });
}

/**
 * Applies the rules to a message from the server, if the configuration requires that.
 * @throws TypeError synchronously, if the message is invalid
 */
export function check<Message extends OutgoingMessage>(
  { checks, context }: Pick<OperationShard, "checks" | "context">,
  message: Message,
): Promise<CheckedMessage<Message>> {
  if (checks === null || message.topic.startsWith("$SYS/")) return Promise.resolve({ kind: "passed", message });
  const { router, dispatcher, turn } = context.dependencies;
  const topic = router.topics.findName(routedTopicOf(message));
  const limit = limitOf(router, topic);
  if (limit !== null) return Promise.resolve({ kind: "refused", reason: limit });
  return checks.check(message, publicationOf(message, topic, turn.now, dispatcher).keep());
}

/** Counts a message that has not passed {@link check}, and that the server does not offer again. */
function discardFailed(
  shard: OperationShard,
  message: OutgoingMessage,
  result: Exclude<CheckedMessage<OutgoingMessage>, { kind: "passed" }>,
): void {
  if (result.kind === "busy")
    return discard(shard, message, { cause: "limit", reason: "too many messages wait for the rules" });
  const isIntended = result.kind === "dropped";
  return discard(shard, message, {
    cause: "limit",
    ...result.origin,
    reason: isIntended ? "" : result.reason,
    isIntended,
  });
}

function discard({ context }: OperationShard, message: OutgoingMessage, why: Discard): void {
  const { tenant, publisherId = "" } = message;
  const topic = { name: routedTopicOf(message) };
  const publisher = publisherId === "" ? "" : sessionKeyOf({ clientId: publisherId, tenant });
  noteDiscarded(context.statistics, { publisherId: publisher, topic }, why, context.turn.now);
}

function publishChecked(shard: OperationShard, message: OutgoingMessage): Promise<PublishReport> {
  const { router, dispatcher, turn, journal, retained, claims } = shard.context.dependencies;
  const topic = router.topics.findName(routedTopicOf(message));
  let publication = publicationOf(message, topic, turn.now, dispatcher);
  let isRouted = false as boolean;
  // Allow deleting a retained message that predates a lower topic limit. Nothing else could delete it.
  const isDeletion = publication.retain && publication.isEmpty && retained.get(topic.name) !== null;
  // Refuse instead of throwing: the caller may have the topic from a client and need not know the topic limits.
  const limit = isDeletion ? null : limitOf(router, topic);
  if (limit !== null) {
    discard(shard, message, { cause: "limit", reason: limit });
    return Promise.resolve(refused);
  }
  const isSystem = message.topic.startsWith("$SYS/");
  const mustPace =
    message.paced === true && claims?.pacing.mustPace(publication, publication.payload.length, topic) === true;
  const run = (): Promise<PublishReport> =>
    shard.act(refused, async () => {
      if (isBeingDeleted(shard, message)) return refused;
      isRouted = true;
      journal.begin();
      if (isSystem) shard.context.statistics.systemMessagesPublished++;
      const { broadcasts } = dispatcher;
      broadcasts.awaited = publication.qos === 1 && !isSystem ? publication : null;
      const lostBefore = lostMessages(shard);
      const outcome = dispatcher.publish(publication, router.topics.findName(topic.name));
      const refusal = isSystem ? undefined : refusals.get(outcome);
      if (refusal !== undefined) discard(shard, message, refusal);
      let dropped = lostMessages(shard) - lostBefore;
      broadcasts.awaited = null;
      const crossing = message.paced === true ? crossingOf(shard, publication, outcome) : null;
      const delivered = broadcasts.count === 0 || isSystem ? null : broadcasts.pendingOf(publication.publisherId);
      if (delivered !== null && journal.log !== null) {
        const { serverLosses } = shard.context.statistics;
        serverLosses.take(topic.name);
        await delivered;
        dropped += serverLosses.take(topic.name);
        journal.log.ticket = journal.pending;
      }
      if (journal.ticket > journal.committed) await shard.safe();
      if (crossing !== null && !(await crossing)) return refused;
      if (dropped > 0 && outcome === PublishOutcome.matched) return { outcome: "matched", dropped };
      return reports.get(outcome) ?? refused;
    });
  const route = (): Promise<PublishReport> =>
    publication.qos === 0 ? run() : whenShardsReady(shard, refused, run, topic);
  const pace = (): Promise<PublishReport> => (mustPace ? claims.pacing.pace(publication, topic).then(route) : route());
  const { retain, publisherId, payloadStart, payloadEnd } = publication;
  const earlier = retain
    ? (claims?.replication.earlierChanges(topic, publisherId, payloadEnd - payloadStart) ?? null)
    : null;
  const report = shard.publishOrder.after(publisherId, earlier, pace);
  // The caller may reuse its buffer while the message waits.
  if (!isRouted) publication = publication.keep();
  return report;
}

const lossReasons = dropReasonNames.flatMap((name, reason) => (isIntendedDrop(name) ? [] : reason));

function lostMessages({ context }: OperationShard): number {
  let sum = 0;
  for (const reason of lossReasons) sum += context.statistics.messagesDropped[reason] ?? 0;
  return sum;
}

/** Resolves with false if a large message that was routed may not have reached another node; null without a wait. */
function crossingOf(shard: OperationShard, publication: Publication, outcome: PublishOutcome): Promise<boolean> | null {
  if (publication.qos === 0 || outcome !== PublishOutcome.matched) return null;
  return shard.context.dependencies.claims?.pacing.crossed(publication) ?? null;
}

/** A message that must not make the messages of other tenants wait. */
interface TenantLimited {
  /** Called if a limit of the message's own tenant refuses the message, which then counts as accepted. */
  readonly onTenantLimit?: () => void;
}

/** Options of {@link publishInOrder}. */
export interface InOrderOptions<Message> {
  /** Returns true for a message that full queues must accept beyond their limits. */
  readonly mustTake?: (message: Message) => boolean;
  /**
   * While this returns true, the messages wait for full links, and until they have crossed. A message whose wait ends
   * early does not count as accepted. Default: no wait.
   */
  readonly mayWait?: () => boolean;
  /** True if the messages come from outside the broker, and therefore pass the rules. */
  readonly isFromSource?: boolean;
  /** Called in addition to `onImpossible` for a message that the checks refuse. */
  readonly onRefused?: (message: Message, reason: string) => void;
  /** Called if all messages are accepted and only wait for their commit, so that no later message can overtake them. */
  readonly onAccepted?: () => void;
}

/**
 * Publishes messages from the server in order, and stops at the first refusal so that later messages cannot overtake
 * it. Resolves with the number of accepted messages once they are committed at their durability levels.
 * @param onImpossible called for a message that is invalid or that a rule refuses, which counts as accepted
 */
export async function publishInOrder<Message extends OutgoingMessage>(
  shard: OperationShard,
  messages: readonly Message[],
  onImpossible: (message: Message, reason: string) => void,
  { mustTake, mayWait, onRefused, onAccepted, isFromSource = false }: InOrderOptions<Message> = {},
): Promise<number> {
  const { router, journal, claims, loop } = shard.context.dependencies;
  const { context } = shard;
  const hasRules = context.dependencies.hooks.messageChecks !== null || context.willChecks.isLoading;
  const checks = isFromSource && hasRules ? shard.sourceChecks : shard.checks;
  const checked =
    checks === null ? null : await Promise.all(messages.map((one) => checkOutput({ checks, context }, one)));
  const earlier = earlierChangesOf(shard, messages);
  if (earlier.length > 0) await Promise.all(earlier);
  let taken = 0;
  let pacedIndex = -1;
  const crossings = new Map<number, Promise<boolean>>();
  const onCrossing = (crossing: Promise<boolean>): void => void crossings.set(taken, crossing);
  /** Resolves with the next message if it has to wait for a link. */
  const publishSome = async (): Promise<Publication | null> => {
    journal.begin();
    let result: boolean | Publication = true;
    while (result === true && taken < messages.length) {
      const verdict = checked?.[taken];
      const message = verdict?.kind === "passed" ? verdict.message : (messages[taken] as Message);
      if (verdict?.kind === "busy") break;
      // A message that is invalid has no origin, and may have no topic to count it under.
      if (verdict !== undefined && verdict.kind !== "passed" && verdict.origin !== undefined)
        discardFailed(shard, message, verdict);
      try {
        const whenFull = mustTake?.(message) === true ? "take" : "refuse";
        if (verdict?.kind === "refused") {
          onImpossible(message, verdict.reason);
          onRefused?.(message, verdict.reason);
        } else if (verdict?.kind !== "dropped")
          result = offer(shard, message, {
            whenFull,
            mayWait: mayWait !== undefined && taken !== pacedIndex,
            onCrossing,
          });
      } catch (error) {
        if (!(error instanceof TypeError)) throw error;
        onImpossible(message, error.message);
      }
      if (result === true) taken++;
    }
    if (journal.ticket > journal.committed) {
      const committed = shard.safe();
      if (taken === messages.length && crossings.size === 0) onAccepted?.();
      await committed;
    }
    return typeof result === "boolean" ? null : result;
  };
  for (;;) {
    const committed = taken;
    const waiting = await whenShardsReady(shard, undefined, () => shard.act(undefined, publishSome));
    if (waiting === undefined || waiting === null || claims === null) {
      const accepted = waiting === undefined ? committed : taken;
      if (crossings.size === 0 || mayWait === undefined) return accepted;
      return Math.min(accepted, await firstLost(crossings, mayWait, loop));
    }
    pacedIndex = taken;
    await claims.pacing.pace(waiting, router.topics.findName(waiting.topic.name), mayWait);
    if (mayWait?.() === false) return Math.min(taken, await firstLost(crossings, mayWait, loop));
  }
}

/** Returns the waits of a batch's retained messages for the commits of other shards. */
function earlierChangesOf({ context }: OperationShard, messages: readonly OutgoingMessage[]): Promise<void>[] {
  const { claims } = context.dependencies;
  if (claims === null) return [];
  return messages.flatMap((message) => {
    try {
      if (message.retain !== true) return [];
      const topic = { name: routedTopicOf(message), retainedLevel: null };
      return claims.replication.earlierChanges(topic, "", message.payload?.length ?? 0) ?? [];
    } catch {
      // An invalid message is reported in its turn.
      return [];
    }
  });
}

/** Waits for a batch's crossings, by message index. Returns the first unconfirmed index, or infinity. */
async function firstLost(
  crossings: ReadonlyMap<number, Promise<boolean>>,
  mayWait: () => boolean,
  loop: Loop,
): Promise<number> {
  for (const [index, crossing] of crossings) {
    while ((await within(loop, mayWait() ? crossingPollMilliseconds : 0, crossing)) === timedOut)
      if (!mayWait()) return index;
    if (!(await crossing)) return index;
  }
  return Infinity;
}

/** Like {@link check}, but refuses an invalid message. */
async function checkOutput<Message extends OutgoingMessage>(
  shard: Pick<OperationShard, "checks" | "context">,
  message: Message,
): Promise<CheckedMessage<Message>> {
  // Flows start before the rules are loaded.
  if (shard.context.willChecks.isLoading) return { kind: "busy" };
  try {
    return await check(shard, message);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    return { kind: "refused", reason: error.message };
  }
}

interface OfferOptions {
  readonly whenFull: "take" | "refuse";
  readonly mayWait: boolean;
  /** Called with the result of {@link crossingOf}, unless that is null. */
  readonly onCrossing: (crossing: Promise<boolean>) => void;
}

/**
 * Returns true if the message is accepted, false if it is refused, and its publication if it has to wait for a link.
 * @throws TypeError if the message is invalid
 */
function offer(
  shard: OperationShard,
  message: OutgoingMessage & TenantLimited,
  { whenFull, mayWait, onCrossing }: OfferOptions,
): boolean | Publication {
  const { router, dispatcher, turn, claims } = shard.context.dependencies;
  const topic = router.topics.findName(routedTopicOf(message));
  const limit = limitOf(router, topic);
  if (limit !== null) throw new TypeError(`not a topic name: ${limit}`);
  if (isBeingDeleted(shard, message)) throw new TypeError("the tenant is being deleted");
  const publication = publicationOf(message, topic, turn.now, dispatcher);
  if (publication.qos > 0 && whenFull === "refuse" && (claims?.reachable(topic) ?? null) !== null) return false;
  if (mayWait && claims?.pacing.mustPace(publication, publication.payload.length, topic) === true) return publication;
  const outcome = dispatcher.publish(publication, topic, whenFull);
  const crossing = crossingOf(shard, publication, outcome);
  if (crossing !== null) onCrossing(crossing);
  if (reports.has(outcome)) return true;
  const { onTenantLimit } = message;
  if (onTenantLimit === undefined || !dispatcher.isTenantLimit(outcome, publication, topic)) return false;
  onTenantLimit();
  return true;
}

function isBeingDeleted({ context }: OperationShard, { tenant }: OutgoingMessage): boolean {
  return context.dependencies.retained.lockedTenants.get(tenant ?? "") === "deleting";
}

/**
 * Waits until all shards are ready, and the subscribers of `topic` are reachable, so that no session misses the
 * message. Returns `otherwise` on timeout.
 */
async function whenShardsReady<Result>(
  { context }: OperationShard,
  otherwise: Result,
  run: () => Promise<Result>,
  topic?: Topic,
): Promise<Result> {
  const { claims, loop } = context.dependencies;
  const ready = claims?.pendingShards() ?? claims?.pauses.caughtUp() ?? (topic && claims?.reachable(topic)) ?? null;
  return ready === null || (await within(loop, shardsReadyTimeoutMilliseconds, ready)) !== timedOut ? run() : otherwise;
}

/** Returns why a topic exceeds the limits, or null. Reserved topics are exempt. */
export function limitOf(router: Router, topic: Topic): string | null {
  return topic.isReserved ? null : (router.refusalOf(topic)?.reason ?? null);
}

/**
 * Returns a message that may refer to the caller's buffer. Call `keep` to use the result after the current call.
 * @throws TypeError if the message is invalid
 */
export function publicationOf(
  message: OutgoingMessage,
  topic: Topic,
  now: number,
  dispatcher: Dispatcher,
): Publication {
  const { payload = "", qos = 0, retain = false, properties = noProperties, publisherId = "" } = message;
  if (![0, 1, 2].includes(qos)) throw new TypeError(`not a QoS: ${String(qos)}`);
  const { userName = publisherId === "" ? "" : null } = message;
  if (userName !== null && typeof userName !== "string") throw new TypeError("userName must be a string");
  const forwarded = encodeForwardedProperties(properties);
  const body = Buffer.isBuffer(payload) ? payload : Buffer.from(payload as Uint8Array);
  const bytes = forwarded.length === 0 ? body : Buffer.concat([forwarded, body]);
  return new LivePublication({
    topic,
    payload: null,
    bytes,
    propertiesStart: 0,
    propertiesEnd: forwarded.length,
    payloadEnd: bytes.length,
    qos,
    retain,
    messageExpiryInterval: properties.messageExpiryInterval ?? -1,
    receivedAt: now,
    publisherId: publisherId === "" ? "" : sessionKeyOf({ clientId: publisherId, tenant: message.tenant }),
    userName: dispatcher.recordsUserNames ? userName : null,
  });
}
