// The sessions and subscriptions of the reference broker. Clients cannot see the moment at which a request takes
// effect, so each subscription has a period in which it certainly exists, within a period in which it possibly exists.
import { crashUndoesEnd, crashUndoesLongerExpiry, responseFollowsUnstored } from "./exceptions.ts";
import type { SubscribeStep } from "./history.ts";
import {
  type Connection,
  type Delivery,
  earliestEnd,
  type Period,
  stops,
  storeFaults,
  type Trace,
  type Violation,
} from "./trace.ts";

/** Deadlines are rounded to ticks and stored in seconds. */
export const timerSlackMilliseconds = 1100;

export interface Subscription extends SubscribeStep {
  readonly certain: Period;
  readonly possible: Period;
}

export interface Session {
  readonly client: string;
  /** The accepted connections, in order. */
  readonly connections: readonly Connection[];
  /** The session ends at some time in this period. */
  readonly end: Period;
  readonly subscriptions: readonly Subscription[];
  readonly deliveries: readonly Delivery[];
}

/** A subscription to a shared group. */
export interface Member extends Subscription {
  readonly session: Session;
}

/** Groups the connections of each client into sessions. */
export function sessionsOf(trace: Trace): Session[] {
  const lists: Connection[][] = [];
  for (const connection of trace.connections.filter(isAccepted)) {
    const latest = lists.findLast(([first]) => first?.options.client === connection.options.client);
    // Otherwise the session that is present comes from a CONNECT whose CONNACK was lost.
    const mayLast =
      latest?.some(({ options }) => options.expirySeconds > 0) === true &&
      endAfter(trace, latest.at(-1) as Connection).to >= connection.openedAt;
    if (connection.sessionPresent && latest !== undefined && mayLast) latest.push(connection);
    else lists.push([connection]);
  }
  return lists.map((connections) => {
    const last = connections.at(-1) as Connection;
    const end = endAfter(trace, last);
    end.to = Math.min(end.to, laterConnections(trace, last).find(isAccepted)?.acceptedAt ?? Infinity);
    const deliveries = trace.deliveries.filter(({ connection }) => connections.includes(connection));
    const subscriptions = subscriptionsOf(trace, connections, end);
    return { client: last.options.client, connections, end, subscriptions, deliveries };
  });
}

/** Checks Session Present, and that the broker refuses or ignores no request without a cause. */
export function* checkSessions(trace: Trace): Generator<Violation> {
  for (const connection of trace.connections) {
    const { options, openedAt, leftAt, end: cause } = connection;
    const detail = `${options.client}, connected at ${Math.floor(openedAt)}`;
    const mayRefuse = !isAccepted(connection) && trace.had(storeFaults, openedAt, leftAt);
    if (cause === "closed by broker" && !mayRefuse && !trace.mayBePaused(connection, leftAt))
      yield { rule: "closed", detail };
    if (connection.sessionPresent && options.cleanStart === true) yield { rule: "session-kept", detail };
    const next = laterConnections(trace, connection).find(isAccepted);
    if (!isAccepted(connection) || next === undefined) continue;
    const end = endAfter(trace, connection);
    // A CONNECT whose CONNACK was lost may have begun another session.
    const isDirectSuccessor = laterConnections(trace, connection)[0] === next;
    if (next.sessionPresent && end.to < next.openedAt && isDirectSuccessor) yield { rule: "session-kept", detail };
    if (!next.sessionPresent && end.from > next.acceptedAt) yield { rule: "session-lost", detail };
  }
  for (const change of trace.changes) {
    const { connection, filter, sentAt, acknowledgedAt, isRefused } = change;
    const settledAt = trace.settledAfter(sentAt);
    if (connection.leftAt <= settledAt || trace.had(storeFaults, sentAt, settledAt)) continue;
    if (isRefused || (acknowledgedAt > settledAt && !responseFollowsUnstored(trace, connection, sentAt, settledAt)))
      yield { rule: "no-suback", detail: `${connection.options.client} for ${filter}` };
  }
}

/** Returns the later connections of the same client. */
export function laterConnections(trace: Trace, { options, openedAt }: Connection): Connection[] {
  return trace.connections.filter((other) => other.options.client === options.client && other.openedAt > openedAt);
}

function isAccepted({ acceptedAt }: Connection): boolean {
  return acceptedAt < Infinity;
}

/** Returns when the session ends if no later connection resumes it. */
function endAfter(trace: Trace, connection: Connection): Period {
  const { leftAt, options } = connection;
  const lifetime = options.expirySeconds * 1000;
  const noticedAt = trace.settledAfter(leftAt);
  let from = earliestEnd(connection) + Math.max(0, lifetime - timerSlackMilliseconds);
  let to = lifetime === 0 ? noticedAt : trace.settledAfter(noticedAt + lifetime + timerSlackMilliseconds);
  if (crashUndoesEnd(trace, connection)) to = Infinity;
  if (crashUndoesLongerExpiry(trace, connection)) from = earliestEnd(connection);
  for (const next of laterConnections(trace, connection)) {
    if (next.options.cleanStart === true) from = Math.min(from, next.openedAt);
    if (isAccepted(next) || next.openedAt > to) break;
    // A CONNECT that got no response may have taken effect.
    from = Math.min(from, next.openedAt + Math.max(0, next.options.expirySeconds * 1000 - timerSlackMilliseconds));
    to = Infinity;
  }
  const stop = trace.outages.find((outage) => outage.to > leftAt && stops.some((kind) => kind === outage.kind));
  if (trace.setup.durable || stop === undefined) return { from, to };
  return { from: Math.min(from, stop.from), to: Math.min(to, stop.to) };
}

function subscriptionsOf(trace: Trace, connections: readonly Connection[], end: Period): Subscription[] {
  const subscriptions: Subscription[] = [];
  const changes = trace.changes.filter(({ connection, isRefused }) => !isRefused && connections.includes(connection));
  for (const { filter, options, sentAt, acknowledgedAt } of changes) {
    for (const { certain, possible } of subscriptions.filter((earlier) => earlier.filter === filter)) {
      certain.to = Math.min(certain.to, sentAt);
      possible.to = Math.min(possible.to, acknowledgedAt);
    }
    const periods = { certain: { from: acknowledgedAt, to: end.from }, possible: { from: sentAt, to: end.to } };
    if (options !== null) subscriptions.push({ ...options, ...periods });
  }
  return subscriptions;
}
