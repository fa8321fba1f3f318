import { isTenantName } from "../../foundation/base/mod.ts";
import {
  destinationFilterProblem,
  destinationFilters,
  destinationNameProblem,
  destinationsMax,
} from "../../foundation/config/mod.ts";
import {
  groupLimits,
  isStoredTopicName,
  isTopicFilter,
  localName,
  tenantOf,
  type TopicFilter,
} from "../../foundation/protocol/mod.ts";
import {
  type ClockStep,
  clockStepsMax,
  type DestinationDefinition,
  type EventLog,
  type StreamCommand,
} from "../store/mod.ts";
import type {
  ClockStepLine,
  CursorLine,
  DeadLetterLine,
  DestinationLine,
  ErasedLine,
  GroupLine,
  QueueLine,
  QueueMessageLine,
  StreamLine,
  StreamMessageLine,
} from "./archive-line.ts";
import { messageFromLine } from "./message-line.ts";

/** Totals of the imported streams and queues. */
export interface DestinationCounts {
  streams: number;
  streamMessages: number;
  queues: number;
  queueMessages: number;
  deadLetters: number;
}

/** A stream or queue, as the store has it after the lines so far. */
interface Imported {
  readonly id: number;
  /** The next offset after the import. */
  readonly end: number;
  next: number;
  timestamp: number;
}

/** An import does not know the new nodes. The first broker or node that starts replaces the empty name. */
const declarations = { configuration: { declaredBy: [""] }, removed: { declaredBy: [] }, api: {} } as const;

/** Records the lines of streams and queues as events of an empty store. Throws for an invalid line. */
export class DestinationImporter {
  readonly #log: EventLog;
  readonly #counts: DestinationCounts;
  readonly #sessionOf: (clientId: string) => number;
  readonly #known = { stream: new Map<string, Imported>(), queue: new Map<string, Imported>() };
  readonly #steps: ClockStep[] = [];
  readonly #groups: Pick<GroupLine, "stream" | "name" | "filter">[] = [];

  /** @param sessionOf returns the number of an imported session, or throws */
  constructor(log: EventLog, counts: DestinationCounts, sessionOf: (clientId: string) => number) {
    this.#log = log;
    this.#counts = counts;
    this.#sessionOf = sessionOf;
  }

  line(line: DestinationLine): void {
    switch (line.kind) {
      case "stream":
      case "queue":
        return this.#define(line);
      case "stream-message":
        return this.#streamMessage(line);
      case "erased":
        return this.#erased(line);
      case "consumer-group":
        return this.#group(line);
      case "cursor":
        return this.#cursor(line);
      case "queue-message":
      case "dead-letter":
        return this.#queueMessage(line);
      case "clock-step":
        return this.#clockStep(line);
    }
  }

  /** Call after the last line. */
  finish(): void {
    for (const { id, end } of [...this.#known.stream.values(), ...this.#known.queue.values()]) {
      this.#record({ kind: "advance", id, offset: end, timestamp: 0 });
    }
    if (this.#steps.length > 0) this.#record({ kind: "clockSteps", steps: this.#steps });
  }

  #clockStep({ from, shift, floors }: ClockStepLine): void {
    if (this.#steps.length === clockStepsMax) throw new Error(`expected at most ${clockStepsMax} clock steps`);
    if (from < (this.#steps.at(-1)?.from ?? 0)) throw new Error("the clock step is before the previous step");
    const byId = floors.map(([stream, timestamp]) => [this.#find("stream", stream).id, timestamp] as const);
    this.#steps.push({ from, shift, floors: Object.fromEntries(byId) });
  }

  #define(line: StreamLine | QueueLine): void {
    const { kind, name } = line;
    const definition = definitionOf(line);
    if (this.#known[kind].has(name)) throw new Error(`duplicate ${kind} "${name}"`);
    const id = this.#nextId;
    if (id - this.#groups.length > destinationsMax)
      throw new Error(`expected at most ${destinationsMax} streams and queues`);
    this.#known[kind].set(name, { id, end: line.nextOffset, next: 0, timestamp: 0 });
    if (definition.kind === "stream" && "wasCompacted" in line)
      this.#record({ kind: "define", definition: { ...definition, messagesPerTopicMax: 1 } });
    this.#record({ kind: "define", definition, ...declarations[line.source] });
    if (line.kind === "queue") this.#record({ kind: "totals", id, totals: line.totals });
    this.#counts[kind === "stream" ? "streams" : "queues"]++;
  }

  /** An empty store assigns identifiers from 1 on. */
  get #nextId(): number {
    return this.#known.stream.size + this.#known.queue.size + this.#groups.length + 1;
  }

  #erased({ stream: name, offset, count }: ErasedLine): void {
    const stream = this.#find("stream", name);
    const { id, next, end } = stream;
    if (offset < next || offset + count > end) throw new Error(`expected erased offsets from ${next} to ${end - 1}`);
    if (offset > next) this.#record({ kind: "advance", id, offset, timestamp: 0 });
    this.#record({ kind: "gap", id, count });
    stream.next = offset + count;
  }

  #group({ stream, name, filter, nextOffset, pending, totals }: GroupLine): void {
    const { id: streamId, end } = this.#find("stream", stream);
    const tenant = tenantOf(stream);
    const ofName = destinationNameProblem(name);
    if (ofName !== null) throw new Error(`invalid consumer group name: ${ofName}`);
    if (filter !== null && (!isTopicFilter(filter) || tenantOf(filter) !== tenant))
      throw new Error("invalid consumer group filter");
    if (nextOffset > end) throw new Error(`offset ${nextOffset} is above nextOffset, ${end}`);
    const owned = this.#groups.filter((other) =>
      tenant === undefined ? other.stream === stream : tenantOf(other.stream) === tenant,
    );
    if (owned.some((other) => other.stream === stream && other.name === name && other.filter === filter))
      throw new Error(`duplicate consumer group "${name}"`);
    if (owned.length >= groupLimits.perOwner || this.#groups.length >= groupLimits.total)
      throw new Error("too many consumer groups");
    const references = pending.map(([offset, topic], index) => {
      if (offset >= (pending[index + 1]?.[0] ?? nextOffset))
        throw new Error("expected ascending offsets below nextOffset");
      if (!isStoredTopicName(topic)) throw new Error("invalid topic of a pending message");
      return [offset, topic] as const;
    });
    const id = this.#nextId;
    this.#groups.push({ stream, name, filter });
    this.#record({ kind: "group", group: { stream: streamId, name, filter }, offset: 0 });
    this.#record({ kind: "fill", id, from: 0, to: nextOffset, references, lost: 0 });
    this.#record({ kind: "totals", id, totals });
  }

  #streamMessage(line: StreamMessageLine): void {
    const stream = this.#find("stream", line.stream);
    const timestamp = shifted(line.timestamp, line.clockShift);
    if (timestamp < stream.timestamp) throw new Error("the timestamp is before the previous message's timestamp");
    if (line.timestamp < line.message.arrived) throw new Error("the timestamp is before the message's arrival");
    this.#append(stream, line, timestamp);
    this.#counts.streamMessages++;
  }

  #queueMessage(line: QueueMessageLine | DeadLetterLine): void {
    const queue = this.#find("queue", line.queue);
    this.#append(queue, line, 0);
    const attempted = { kind: "attempted", id: queue.id, offset: line.offset, attempts: line.attempts } as const;
    if (line.kind === "dead-letter")
      this.#record({ ...attempted, failure: line.failure, failedAt: shifted(line.failedAt, line.failureClockShift) });
    else if (line.attempts > 0) this.#record({ ...attempted, failure: null, failedAt: 0 });
    this.#counts[line.kind === "dead-letter" ? "deadLetters" : "queueMessages"]++;
  }

  #append(
    target: Imported,
    line: Pick<StreamMessageLine, "offset" | "message" | "clockShift">,
    timestamp: number,
  ): void {
    const { id, next, end } = target;
    const { offset } = line;
    const message = { ...line.message, arrived: shifted(line.message.arrived, line.clockShift) };
    if (offset < next) throw new Error(`offset ${offset} is not above the previous message's offset, ${next - 1}`);
    if (offset >= end) throw new Error(`offset ${offset} is not below nextOffset, ${end}`);
    if (offset > next || timestamp > Math.max(target.timestamp, message.arrived)) {
      this.#record({ kind: "advance", id, offset, timestamp });
    }
    this.#log.appended([id], messageFromLine(message));
    target.next = offset + 1;
    target.timestamp = timestamp;
  }

  #cursor({ stream, clientId, filter, offset, latestBefore }: CursorLine): void {
    const { id, end } = this.#find("stream", stream);
    if (offset > end) throw new Error(`offset ${offset} is above nextOffset, ${end}`);
    this.#record({
      kind: "cursor",
      cursor: {
        id,
        session: this.#sessionOf(clientId),
        filter,
        clientId,
        offset,
        ...(latestBefore !== undefined && { latestBefore: Math.min(latestBefore, end) }),
      },
    });
  }

  #find(kind: "stream" | "queue", name: string): Imported {
    const known = this.#known[kind].get(name);
    if (known === undefined) throw new Error(`no preceding ${kind} line for ${JSON.stringify(name)}`);
    return known;
  }

  #record(command: StreamCommand): void {
    this.#log.streamCommand(command, "prompt");
  }
}

function shifted(time: number, shift = 0): number {
  return Math.max(0, time + shift);
}

/** Validates the name and the filter by the rules of the configuration. */
function definitionOf(line: StreamLine | QueueLine): DestinationDefinition {
  const { name, messagesMax, bytesMax } = line;
  const tenant = tenantOf(name);
  const ofName =
    tenant === undefined || isTenantName(tenant) ? destinationNameProblem(localName(name)) : "its tenant is invalid";
  if (ofName !== null) throw new Error(`invalid ${line.kind} name: ${ofName}`);
  for (const filter of destinationFilters<string>(line)) {
    const ofFilter =
      tenantOf(filter) === tenant
        ? destinationFilterProblem(localName(filter))
        : "expected the same tenant as in the name";
    if (ofFilter !== null) throw new Error(`invalid ${line.kind} filter: ${ofFilter}`);
  }
  const extras = line.extraFilters === undefined ? {} : { extraFilters: line.extraFilters };
  const common = { name, filter: line.filter as TopicFilter, ...extras, messagesMax, bytesMax };
  if (line.kind === "stream") {
    const { source: _source, nextOffset: _nextOffset, wasCompacted: _wasCompacted, ...settings } = line;
    return { ...settings, ...common };
  }
  const { source: _source, nextOffset: _nextOffset, totals: _totals, ...settings } = line;
  return { ...settings, ...common };
}
