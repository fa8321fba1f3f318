// Every case in which the model lets Akasa deviate from a promise. An exception weakens all runs, so each has the
// narrowest condition, a line in guarantees.md, and a history in exception-histories.ts that fails without it.
// The checks themselves allow only for what MQTT or a setting permits, and for what clients cannot observe.
import { legacyClient } from "./history.ts";
import type { Copy, ReferenceBroker } from "./reference-broker.ts";
import type { Member, Session } from "./reference-sessions.ts";
import {
  type Connection,
  type Delivery,
  earliestEnd,
  type Identified,
  isResponsive,
  type Message,
  overlaps,
  type Period,
  stops,
  storeFaults,
  type Trace,
} from "./trace.ts";
import { assignmentOf, hadFullWindow, mayBeBusy, mayReplay } from "./waiting.ts";

/** For each exception, words from its line in guarantees.md. */
export const guaranteeOf = {
  passesWindow: "While a subscriber's window is full",
  passesFailingStore: "QoS 0 messages pass the messages that wait for a commit",
  passesFullQueue: "At a queue's limit in bytes",
  passesInbox: "Between shards, so do wills",
  passesUndoneDrop: "A dropped or replaced message can return after newer messages",
  replayListsNewValue: "If a topic changes during a retained replay",
  replayListsUncommitted: "A new subscriber can get another shard's uncommitted retained value",
  newestTakesPlace: "A `newest_value_only` value takes the place of the queued value",
  newestTakesTurn: "even if the queue only waits for a job's turn",
  jobPassesStoreFault: "wills, even as jobs",
  jobPassesReplay: "A QoS 0 job that waits for its topic's retained message",
  jobChangesMember: "A member gives jobs back",
  jobWaitsAtOtherMember: "A member on another shard cannot take a job",
  jobsWaitApart: "An offline worker's groups have other members",
  jobJoinsLeftover: "Older jobs of an offline worker have remained on another shard",
  jobCrossesJoin: "A worker joins while a job is crossing shards",
  jobIsBound: "A hash or sticky strategy chooses among several members",
  jobPassesLargeJob: "A job above a member's Maximum Packet Size loses its place",
  jobOfOtherShard: "reconnects to another shard while jobs wait",
  crashRepeatsWill: "A delivered will",
  crashUndoesRouting: "a message that its publisher resends",
  crashRepeatsInbox: "a QoS 0 subscription can get a QoS 2 message from another shard again",
  crashRepeatsQueuedQos0: "a client that has reconnected gets its queued QoS 0 messages again",
  crashUndoesAssignment: "the job to another member",
  crashUndoesEnd: "keeps its previous Session Expiry Interval",
  crashUndoesLongerExpiry: "a raised Session Expiry Interval reverts",
  revivedSession: "An ended session returns",
  willLosesQos2: "QoS 2 wills are downgraded",
  statusFollowsInheritedQueue: "a queue that has outlasted a restart or a move to another shard",
  responseFollowsUnstored: "A PUBACK that waits for subscribers instead of the store",
  replayFollowsUnstored: "behind a delayed SUBACK",
  missesUnsubscribe: "arrives just after the last member's UNSUBACK",
  heldAtTakeover: "A job that a member gets during a takeover",
  waitsAtSmallMember: "If it is too large for all members",
} as const;

export type Exception = keyof typeof guaranteeOf;

function excuses(trace: Trace, name: Exception, applies: boolean): boolean {
  return applies && trace.suspended !== name;
}

/** A session has got `early` before `late`, which was published first. */
interface Passing {
  readonly broker: ReferenceBroker;
  readonly session: Session;
  readonly early: Identified;
  readonly late: Identified;
}

type PassingExceptions = readonly (readonly [Exception, (passing: Passing) => boolean])[];

const ofOrder: PassingExceptions = [
  ["passesWindow", passesWindow],
  ["passesFailingStore", passesFailingStore],
  ["passesFullQueue", passesFullQueue],
  ["passesInbox", passesInbox],
  ["passesUndoneDrop", passesUndoneDrop],
  ["replayListsNewValue", replayListsNewValue],
  ["replayListsUncommitted", replayListsUncommitted],
  ["newestTakesPlace", newestTakesPlace],
  ["newestTakesTurn", newestTakesTurn],
];

const ofJobOrder: PassingExceptions = [
  ["jobPassesStoreFault", jobPassesStoreFault],
  ["jobPassesReplay", jobPassesReplay],
  ["jobChangesMember", jobChangesMember],
  ["jobWaitsAtOtherMember", jobWaitsAtOtherMember],
  ["jobsWaitApart", jobsWaitApart],
  ["jobJoinsLeftover", jobJoinsLeftover],
  ["jobCrossesJoin", jobCrossesJoin],
  ["jobIsBound", jobIsBound],
  ["jobPassesLargeJob", jobPassesLargeJob],
  ["jobOfOtherShard", isJobOfOtherShard],
];

/** Returns true if a message may pass an earlier message of its publisher. */
export function mayPass(passing: Passing): boolean {
  if (areOfOneSeries(passing) && !passesUndoneDrop(passing)) return false;
  return ofOrder.some(([name, applies]) => excuses(passing.broker.trace, name, applies(passing)));
}

/** Returns true if a job may pass an older job of the same worker. */
export function jobMayPass(passing: Passing): boolean {
  return ofJobOrder.some(([name, applies]) => excuses(passing.broker.trace, name, applies(passing)));
}

/** [MQTT-4.6.0-6] Nothing excuses a swap of two live messages of one connection, topic and QoS. */
function areOfOneSeries({ early, late }: Passing): boolean {
  const isSameSource = early.message.connection === late.message.connection && early.topic === late.topic;
  const isSameQos = early.message.qos === late.message.qos && (early.message.qos === 0 || early.qos === late.qos);
  const hasWill = late.message.isWill || (early.message.isWill && early.message.qos > 0);
  return isSameSource && isSameQos && !early.retain && !hasWill;
}

/** Only QoS 0 passes waiting messages. A will passes nothing, and keeps its place on its topic. */
function isUnqueued({ early, late }: Passing): boolean {
  const isWillOfConnection = late.message.isWill && late.message.sentAt > early.connection.acceptedAt;
  return early.qos === 0 && !early.message.isWill && !(isWillOfConnection && late.topic === early.topic);
}

function passesWindow(passing: Passing): boolean {
  const { broker, session, early } = passing;
  const period = { from: broker.trace.settledBefore(early.at), to: early.at };
  if (!isUnqueued(passing)) return false;
  // A message that passes a stalled replay can follow its topic's retained value into the queue, and wait there.
  const routing = broker.routingOf(early.message);
  const hasPassedEarlier = (each: Connection): boolean =>
    each.leftAt > routing.from &&
    each.leftAt < early.at &&
    hadFullWindow(session, each, { from: routing.from, to: each.leftAt });
  return (
    hadFullWindow(session, early.connection, period) ||
    (mayReplay(broker.trace, session, routing) && session.connections.some(hasPassedEarlier))
  );
}

function passesFailingStore(passing: Passing): boolean {
  const { broker, early } = passing;
  return isUnqueued(passing) && broker.trace.had(["failing"], broker.trace.settledBefore(early.at), early.at);
}

/** A queue holds QoS 0 messages for the sake of their order only within its limit in bytes. */
function passesFullQueue({ broker: { trace }, early }: Passing): boolean {
  return early.qos === 0 && trace.setup.settings.max_queued_bytes_per_session !== undefined;
}

/** Between shards, a failing store holds up neither QoS 0, nor wills, nor messages for sessions that are not stored. */
function passesInbox(passing: Passing): boolean {
  const { broker, early, late } = passing;
  const { trace } = broker;
  const isUnstored = early.connection.options.expirySeconds === 0 && mayPrecedeCommit(passing);
  const needsNoStore = early.qos === 0 || early.message.isWill || isUnstored;
  return trace.shardsMax > 1 && needsNoStore && trace.had(["failing"], late.message.sentAt, early.at);
}

/** The later message has arrived before the earlier one was acknowledged, or has waited for the window since then. */
function mayPrecedeCommit({ broker: { trace }, session, early, late }: Passing): boolean {
  const [from, to] = [early.message.sentAt, late.message.acknowledgedAt];
  if (to > early.at) return true;
  return from < to && trace.had(["failing"], from, to) && hadFullWindow(session, early.connection, { from: to, to });
}

/** A crash brings back a message that had been dropped or replaced just before. */
function passesUndoneDrop({ broker: { trace }, session, late }: Passing): boolean {
  return trace.drops.some(
    ({ client, message, at }) =>
      client === session.client &&
      message === late.message &&
      trace.had(["crash"], at, Math.min(late.at, trace.settledAfter(at))),
  );
}

/** A topic that changes during a replay is listed with its new value. The live copy follows in its place. */
function replayListsNewValue({ broker, session, early, late }: Passing): boolean {
  return (
    early.retain && early.topic !== late.topic && mayReplay(broker.trace, session, broker.routingOf(early.message))
  );
}

/** A SUBSCRIBE does not wait for a failing store to commit another shard's change of a retained message. */
function replayListsUncommitted({ broker: { trace }, session, early }: Passing): boolean {
  const { message, connection, at } = early;
  if (!early.retain || message.connection.options.shard === connection.options.shard) return false;
  return session.subscriptions.some(
    ({ possible: { from }, certain: { from: to } }) =>
      overlaps({ from, to }, { from: message.sentAt, to: message.acknowledgedAt }) &&
      trace.had(["failing"], from, Math.min(to, at)),
  );
}

function isOtherNewestValue({ broker, early, late }: Passing): boolean {
  return broker.isNewestValue(early.topic) && early.topic !== late.topic;
}

/** A newest value takes the place of the value that it replaces, in a queue that waits for its client or a commit. */
function newestTakesPlace(passing: Passing): boolean {
  if (!isOtherNewestValue(passing)) return false;
  const { broker, session, late } = passing;
  const { trace } = broker;
  const { options, acceptedAt, sessionPresent } = late.connection;
  const since = trace.settledBefore(late.message.sentAt);
  if (sessionPresent && acceptedAt > since) return true;
  const open = session.deliveries.filter(
    ({ qos, at, acknowledgedAt }) => qos > 0 && at <= late.at && acknowledgedAt > since,
  );
  if (open.filter((each) => each !== late).length >= (options.receiveMaximum ?? 128)) return true;
  // A 3.1.1 client has a smaller window for QoS 2.
  if (options.client === legacyClient && open.filter(({ qos }) => qos === 2).length >= 20) return true;
  if (!trace.setup.durable || session.connections.every((each) => each.options.expirySeconds === 0)) return false;
  const dropped = trace.drops.filter(({ client, at }) => client === session.client && at > since && at < late.at);
  return open.some(({ qos }) => qos === 2) || dropped.some(({ message }) => (message?.qos ?? 2) === 2);
}

/** Like {@link newestTakesPlace}, in a queue that waits for the turn of a job in one of the session's groups. */
function newestTakesTurn(passing: Passing): boolean {
  if (!isOtherNewestValue(passing)) return false;
  const { broker, session, late } = passing;
  const { trace } = broker;
  const since = trace.settledBefore(late.message.sentAt);
  return broker.copies.some(({ session: member, group, message, routing }) => {
    if (member !== session || group === null || routing.from > late.at) return false;
    const jobs = trace.deliveries.filter((job) => job.message === message && job.group === group);
    if (jobs.length > 0) return jobs.some(({ at }) => at > since);
    // The job has waited until the backlog of this group dropped it. A drop without a message covers a whole queue.
    return trace.drops.some(
      (drop) =>
        isBacklogOf(group, drop.client) &&
        (drop.message ?? message) === message &&
        drop.at > Math.max(since, routing.from),
    );
  });
}

function isBacklogOf(group: string, client: string | null): boolean {
  return client?.startsWith(`$backlog/${group.split("/")[1]}/`) === true;
}

/** Returns the period in which the older job may have waited. */
function waitOf({ broker, late }: Passing): Period {
  return { from: broker.trace.settledBefore(late.message.sentAt), to: late.at };
}

/** A will does not wait for a failing store to commit its publisher's last jobs for another shard. */
function jobPassesStoreFault({ broker: { trace }, early, late }: Passing): boolean {
  if (!early.message.isWill || late.message.qos === 0 || late.message.acknowledgedAt < early.at) return false;
  return trace.shardsMax > 1 && trace.had(["failing"], late.message.sentAt, early.at);
}

/** QoS 0 passes a job that follows the retained message of its topic, which waits for the window. */
function jobPassesReplay(passing: Passing): boolean {
  const { broker, session, early, late } = passing;
  if (early.qos > 0 || early.topic === late.topic) return false;
  const followsRetained = mayReplay(broker.trace, session, broker.routingOf(late.message));
  return followsRetained && hadFullWindow(session, early.connection, waitOf(passing));
}

/** Returns the connections that may have been in the job's group at some time between its routing and its delivery. */
function candidatesOf(broker: ReferenceBroker, job: Identified): { member: Member; connection: Connection }[] {
  const routedAt = broker.routingOf(job.message).from;
  return broker.membersOf(job.group).flatMap((member) =>
    member.session.connections
      .filter(({ openedAt, leftAt }) => {
        const to = broker.trace.settledAfter(Math.min(leftAt, member.possible.to));
        return Math.max(openedAt, member.possible.from) < job.at && to > routedAt;
      })
      .map((connection) => ({ member, connection })),
  );
}

/** The older job returns too late to keep its place, or the newer job returns and precedes all waiting jobs. */
function jobChangesMember(passing: Passing): boolean {
  const { broker, session, early, late } = passing;
  const { from } = assignmentOf(broker, session, early);
  return mayReturn(passing, late, from) || mayReturn(passing, early, broker.routingOf(early.message).from);
}

/** Returns true if a member may have had the job, and may have given it back to the group after `from`. */
function mayReturn({ broker, session }: Passing, job: Identified, from: number): boolean {
  const { trace } = broker;
  const { durable, settings } = trace.setup;
  const candidates = candidatesOf(broker, job);
  const isInTime = (at: number): boolean => at < job.at && trace.settledAfter(at) >= from;
  const mayOverflow =
    settings.max_in_mem_pending_messages !== undefined && candidates.some(({ member }) => member.session !== session);
  return candidates.some(({ member: { session: owner, certain }, connection }) => {
    // A member's queue holds bound jobs, and any job while a QoS 2 message waits for its commit.
    const awaitsCommit = ({ session: receiver, qosMax, routing }: Copy): boolean =>
      receiver === owner && qosMax === 2 && overlaps(routing, { from: broker.routingOf(job.message).from, to: job.at });
    const mayBeQueued = broker.hasAffinity || (durable && broker.copies.some(awaitsCommit));
    if (mayBeQueued && mayOverflow && mayBeBusy(trace, owner, connection, { from, to: job.at })) return true;
    const mayBeSent =
      connection.end === "reset" ||
      connection.end === "crash" ||
      (owner !== session &&
        owner.deliveries.some(({ message, group }) => message === job.message && group === job.group));
    const leaves = isInTime(certain.to) || (owner !== session && isInTime(earliestEnd(connection)));
    return (mayBeQueued || mayBeSent) && leaves;
  });
}

/** One of the jobs has waited on the shard of another member that was busy or left. Shards number jobs separately. */
function jobWaitsAtOtherMember({ broker, session, early, late }: Passing): boolean {
  const { trace } = broker;
  return [early, late].some((job) => {
    const wait = { from: trace.settledBefore(broker.routingOf(job.message).from), to: job.at };
    return candidatesOf(broker, job).some(({ member: { session: owner, certain }, connection }) => {
      if (owner === session || connection.options.shard === job.connection.options.shard) return false;
      const stays = isResponsive(connection, wait.from, wait.to) && certain.from < wait.from && certain.to > wait.to;
      return !stays || mayBeBusy(trace, owner, connection, wait);
    });
  });
}

/** The groups of an offline worker keep their backlogs on different shards if one of them has another member. */
function jobsWaitApart(passing: Passing): boolean {
  const { broker, session, early, late } = passing;
  if (broker.trace.shardsMax === 1 || early.group === late.group) return false;
  const wait = waitOf(passing);
  const returns = session.connections.some(({ acceptedAt }) => acceptedAt > wait.from && acceptedAt < early.at);
  const members = [early, late].flatMap(({ group }) => broker.membersOf(group));
  return returns && members.some(({ session: owner, possible }) => owner !== session && overlaps(possible, wait));
}

/** The newer job was appended to a backlog that had remained on a shard without members, and is drained first. */
function jobJoinsLeftover({ broker, session, early, late }: Passing): boolean {
  const { trace } = broker;
  const isSameShard = early.message.connection.options.shard === late.message.connection.options.shard;
  if (trace.shardsMax === 1 || (early.group === late.group && isSameShard)) return false;
  const { sentAt } = early.message;
  if (!session.connections.some(({ acceptedAt }) => acceptedAt > sentAt && acceptedAt < early.at)) return false;
  const waiting = [...trace.deliveries.filter(({ group }) => group === early.group), ...trace.drops];
  const waitsSince = Math.min(...waiting.flatMap(({ message, at }) => (at > sentAt ? (message?.sentAt ?? []) : [])));
  const own = trace.connections.filter(({ options }) => options.client === session.client);
  const moves = own.filter(({ options }, index) => index > 0 && own[index - 1]?.options.shard !== options.shard);
  const others = broker.membersOf(early.group).filter((member) => member.session !== session);
  return [
    ...moves.map(({ openedAt }) => ({ from: openedAt, to: trace.settledAfter(openedAt) })),
    ...others.map(({ certain, possible }) => ({ from: certain.to, to: possible.to })),
  ].some(({ from, to }) => from < late.message.sentAt && to > waitsSince && waitsSince < late.message.sentAt);
}

/** The older job is still on its way to the backlog of offline members when the worker joins on another shard. */
function jobCrossesJoin({ broker, session, early, late }: Passing): boolean {
  const { from, to } = broker.routingOf(late.message);
  if (broker.trace.shardsMax === 1 || early.at > to) return false;
  return session.subscriptions.some(
    ({ filter, possible, certain }) =>
      filter === late.group && possible.from < early.at && certain.from > broker.trace.settledBefore(from),
  );
}

/** A hash or sticky strategy puts a job into the queue of one of several members, ahead of other groups' backlogs. */
function jobIsBound({ broker, session, early, late }: Passing): boolean {
  if (!broker.hasAffinity || early.group === late.group) return false;
  return candidatesOf(broker, early).some(({ member }) => member.session !== session);
}

/** A job waits apart from the others while it is too large for a member's connection. */
function jobPassesLargeJob({ broker, early, late }: Passing): boolean {
  return [early, late].some(
    (job) =>
      job.message.size === "large" &&
      candidatesOf(broker, job).some(({ connection }) => connection.options.smallPackets),
  );
}

/** Shards number their jobs separately. Jobs that waited together for an offline client move together. */
function isJobOfOtherShard(passing: Passing): boolean {
  const { broker, session, early } = passing;
  const { trace } = broker;
  const { from, to } = waitOf(passing);
  const returns = session.connections.filter(({ acceptedAt }) => acceptedAt > from && acceptedAt < to);
  // A backlog from before a change of the number of shards is not where new backlogs begin.
  const isFromOtherLayout = ({ group, message, at }: Delivery): boolean =>
    group !== null && at > from && trace.resized.some((time) => (message?.sentAt ?? Infinity) < time && time < from);
  const moveTogether =
    returns.length === 1 &&
    !trace.had(["restart"], from, to) &&
    !session.deliveries.some(isFromOtherLayout) &&
    session.connections.every(
      ({ openedAt, leftAt }) => leftAt < from || openedAt > trace.settledAfter(early.message.sentAt),
    );
  return trace.shardsMax > 1 && returns.length > 0 && !moveTogether;
}

/** Only the QoS 2 deliveries of a stored session wait for their commit. */
function isCommitted({ qos, connection }: Delivery): boolean {
  return qos === 2 && connection.options.expirySeconds > 0;
}

/** Returns true if a delivery may be repeated after a crash, although MQTT does not ask for that. */
export function crashMayRepeat(trace: Trace, first: Identified): boolean {
  const { isWill, resentAt, qos } = first.message;
  const queuesQos0 = trace.setup.settings.queue_qos0_messages === true;
  return (
    excuses(trace, "crashRepeatsWill", isWill && !isCommitted(first)) ||
    excuses(trace, "crashUndoesRouting", resentAt !== null && !isCommitted(first)) ||
    // [MQTT-3.8.4-8] A QoS 1 message may be repeated to a subscription with QoS 0.
    (first.qos === 0 && qos === 1) ||
    // Another shard's inbox entry is delivered again, and the offline session queues that copy.
    excuses(trace, "crashRepeatsInbox", first.qos === 0 && qos === 2 && trace.shardsMax > 1 && queuesQos0) ||
    // A stored QoS 0 message does not wait for a failing store to record that its client has returned.
    excuses(
      trace,
      "crashRepeatsQueuedQos0",
      first.qos === 0 && first.connection.sessionPresent && trace.had(["failing"], first.at, first.at),
    )
  );
}

/** Returns true if a crash may have undone the move of a job to its member. */
export function crashUndoesAssignment(trace: Trace, job: Delivery): boolean {
  const hasCrashed = trace.had(["crash"], job.at - 1, trace.settledAfter(job.at));
  return excuses(trace, "crashUndoesAssignment", hasCrashed && !isCommitted(job));
}

/** Returns true if a crash may have undone a disconnect or a shorter expiry interval, for which no response waits. */
export function crashUndoesEnd(trace: Trace, connection: Connection): boolean {
  return excuses(trace, "crashUndoesEnd", crashesBeforeSettled(trace, connection));
}

function crashesBeforeSettled(trace: Trace, { acceptedAt, leftAt }: Connection): boolean {
  return trace.setup.durable && trace.had(["crash"], leftAt, trace.settledAfter(acceptedAt));
}

/** Returns true if CONNACK has not waited for the record of a longer interval, because the store took no data. */
export function crashUndoesLongerExpiry(trace: Trace, connection: Connection): boolean {
  const { options, openedAt, acceptedAt, leftAt } = connection;
  const isLonger = trace.connections.some(
    (each) =>
      each.options.client === options.client &&
      each.leftAt < leftAt &&
      each.options.expirySeconds < options.expirySeconds,
  );
  const isUnrecorded = trace.had(storeFaults, openedAt, acceptedAt) && crashesBeforeSettled(trace, connection);
  const hasCrashed = trace.had(["crash"], leftAt, trace.settledAfter(leftAt));
  return excuses(trace, "crashUndoesLongerExpiry", isLonger && isUnrecorded && hasCrashed);
}

/** Returns true if the connection has a session whose end a failing store could not record before a crash. */
export function isRevived({ trace, sessions }: ReferenceBroker, connection: Connection): boolean {
  const [first] = sessions.find(({ connections }) => connections.includes(connection))?.connections ?? [];
  if (first?.sessionPresent !== true) return false;
  const hasCrashed = trace.outages.some(
    ({ kind, from }) => kind === "crash" && from < first.openedAt && trace.had(["failing"], from, from),
  );
  return excuses(trace, "revivedSession", hasCrashed);
}

/** Returns true if a QoS 2 will may be published at QoS 1, rather than wait for a failing store. */
export function willLosesQos2(trace: Trace, { isWill }: Message, { from, to }: Period): boolean {
  return excuses(trace, "willLosesQos2", isWill && trace.had(["failing"], from, to));
}

/**
 * Returns true if a status, which is retained or has the topic of its publisher's will, may wait behind a receiver's
 * queue. That queue must have outlasted a restart or a move to another shard, which forget where its wills are. So does
 * the absence of a stored client, if a queued message can expire or be replaced.
 */
export function statusFollowsInheritedQueue(broker: ReferenceBroker, message: Message): boolean {
  const { trace, copies } = broker;
  // The publisher's later messages on the topic follow the status.
  const followsStatus = trace.messages.some(
    (each) =>
      each.topic === message.topic &&
      (each === message || (each.qos === 0 && broker.isPublishedBefore(each, message))) &&
      (each.retain === true || each.connection.options.will?.topic === each.topic),
  );
  if (!followsStatus) return false;
  const [since, until] = [trace.settledBefore(message.sentAt), broker.routingOf(message).to];
  const isInherited = ({ session, routing, deliveries, message: queued }: Copy): boolean =>
    !deliveries.some(({ acknowledgedAt }) => acknowledgedAt < since) &&
    session.connections.some(({ options, openedAt, acceptedAt }, index) => {
      const previous = session.connections[index - 1];
      if (previous === undefined || openedAt > until || routing.from > acceptedAt) return false;
      const needsIndex = broker.expiryOf(queued).from < Infinity || broker.isNewestValue(queued.topic);
      if (trace.setup.durable && needsIndex && previous.end !== "takeover") return true;
      return previous.options.shard !== options.shard || trace.had(stops, routing.from, openedAt);
    });
  const receivers = new Set(copies.filter((copy) => copy.message === message).map(({ session }) => session));
  const mayFollow = copies.some((copy) => copy.message !== message && receivers.has(copy.session) && isInherited(copy));
  return excuses(trace, "statusFollowsInheritedQueue", mayFollow);
}

/** Returns true if a response may wait behind the PUBACK of an unstored message, which waits for its subscribers. */
export function responseFollowsUnstored(trace: Trace, connection: Connection, from: number, to: number): boolean {
  const mayWait = trace.messages.some(
    (earlier) =>
      earlier.connection.options.client === connection.options.client &&
      (earlier.connection === connection || (earlier.resentAt ?? 0) > connection.openedAt) &&
      earlier.qos === 1 &&
      earlier.sentAt < from &&
      Math.min(earlier.acknowledgedAt, earlier.refusedAt) > to &&
      trace.had(storeFaults, earlier.sentAt, from),
  );
  return excuses(trace, "responseFollowsUnstored", mayWait);
}

/** Returns when messages that are due at `to` arrive, if they wait for a replay whose SUBACK follows such a PUBACK. */
export function replayFollowsUnstored(trace: Trace, { connections }: Session, to: number): number {
  if (!trace.messages.some(({ retain, sentAt }) => retain === true && sentAt < to)) return to;
  const waiting = trace.changes.findLast(
    ({ connection, options, sentAt, acknowledgedAt }) =>
      connections.includes(connection) &&
      options !== null &&
      sentAt < to &&
      Math.min(acknowledgedAt, connection.leftAt) > to &&
      responseFollowsUnstored(trace, connection, to, to),
  );
  if (waiting === undefined || !excuses(trace, "replayFollowsUnstored", true)) return to;
  return trace.settledAfter(Math.min(waiting.acknowledgedAt, waiting.connection.leftAt));
}

/** Returns true if the job's shard may not have heard of a member's UNSUBSCRIBE yet. */
export function missesUnsubscribe(trace: Trace, members: readonly Member[], { sentAt }: Message): boolean {
  const since = trace.settledBefore(sentAt);
  const hasLeft = members.some(({ possible: { to }, session }) => to > since && to < sentAt && session.end.to > to);
  return excuses(trace, "missesUnsubscribe", trace.shardsMax > 1 && hasLeft);
}

/** Returns true if the member may have got the job just before a takeover. It keeps the job like one in flight. */
export function isHeldAtTakeover(broker: ReferenceBroker, member: Session | undefined, job: Identified): boolean {
  const { trace } = broker;
  const { from, to } = broker.routingOf(job.message);
  const isHeld = (member?.connections ?? []).some(({ end, openedAt, leftAt }) => {
    if (end !== "takeover" || leftAt <= from) return false;
    // The member gets a job when the job is routed, or from the backlog when the member connects.
    return leftAt < to || leftAt < Math.min(job.at, trace.settledAfter(openedAt));
  });
  return excuses(trace, "heldAtTakeover", isHeld);
}

/** Returns true if a job that was too large for all members may wait to be dropped in the queue of a slow member. */
export function waitsAtSmallMember(
  broker: ReferenceBroker,
  members: readonly Member[],
  job: Message,
  isSlow: (connection: Connection) => boolean,
): boolean {
  if (job.size !== "large") return false;
  const { from, to } = broker.routingOf(job);
  const small = ({ session }: Member): Connection[] =>
    session.connections.filter(
      ({ options, openedAt, leftAt }) => options.smallPackets && openedAt < to && leftAt > from,
    );
  const present = members.filter(({ certain }) => certain.from < from && certain.to >= to);
  const waits = present.every((member) => small(member).length > 0) && members.flatMap(small).some(isSlow);
  return excuses(broker.trace, "waitsAtSmallMember", waits);
}
