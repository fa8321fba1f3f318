import { localName, tenantField } from "../../../foundation/protocol/mod.ts";
import type { FailingMessage, QueuePage } from "../../../storage/store/mod.ts";
import type { FailureList, FailureReport, RetriedFailures } from "../failures.ts";
import { checkedLimit, type DestinationLookup, type Found, invalid } from "./destination-lookup.ts";
import { checkedOffsets, type DestinationMessages } from "./destination-messages.ts";
import { findGroup } from "./group-operations.ts";
import type { FailuresArgs, ListFailuresArgs, RetryFailuresArgs, SkipFailuresArgs } from "./stream-reports.ts";

const pageMessages = 1000;

/** No pump uses this claim, because pumps count from 1. */
const operatorClaim = -1;

/** Lists, retries and skips the failed messages of a queue or consumer group. */
export class FailedMessages {
  readonly #lookup: DestinationLookup;
  readonly #messages: DestinationMessages;

  constructor(lookup: DestinationLookup, messages: DestinationMessages) {
    this.#lookup = lookup;
    this.#messages = messages;
  }

  async list(args: ListFailuresArgs): Promise<FailureList> {
    const limit = checkedLimit(args.limit);
    const found = await this.#find(args);
    const { access } = found.streams;
    const { failing = 0, deadLetters = 0 } = found.known.status.queue ?? {};
    const retrying = await this.#failing(found, 0, limit);
    const dead = await this.#lookup.read(found, access.read({ kind: "deadLetters", id: found.id, from: 0, limit }));
    const items = [...retrying.messages, ...dead.messages].flatMap((each): FailureReport[] => {
      if (each.message === null) return [];
      const { name } = access.decode(each.message).topic;
      const common = { offset: each.offset, topic: localName(name), ...tenantField(name) };
      if ("failure" in each)
        return [{ ...common, state: "dead", attempts: each.attempts, heldBack: 0, reason: each.failure }];
      return [{ ...common, state: "retrying", attempts: each.failedAttempts, heldBack: each.heldBack, reason: "" }];
    });
    return { items: items.slice(0, limit), total: failing + deadLetters };
  }

  /** Ends the retry delays, and then moves the dead letters back. */
  async retry(args: RetryFailuresArgs): Promise<RetriedFailures> {
    const found = await this.#find(args);
    const { streams, id } = found;
    const after = args.after ?? "0";
    if (!/^\d{1,14}$/.test(after)) {
      if (args.group !== undefined) throw invalid("after", "the `next` cursor of the previous response");
      return this.#messages.removeDeadLetters({ ...args, retry: true });
    }
    const page = await this.#failing(found, Number(after), pageMessages);
    const offsets = page.messages.map(({ offset }) => offset);
    if (offsets.length > 0) {
      // A release without a failure clears the delay and costs no attempt. A message in flight is not granted.
      const common = { id, now: streams.access.now() };
      const released = offsets.map((offset) => ({ offset, claim: operatorClaim, failure: null, worker: "" }));
      const commands = [
        { kind: "claim", ...common, claim: operatorClaim, count: offsets.length, offsets },
        { kind: "settle", ...common, acknowledged: [], expired: [], released },
      ] as const;
      await this.#lookup.commit(streams, commands, { freesSpace: false });
    }
    if (!page.isLast) return { messages: offsets.length, next: String(page.to) };
    if (args.group !== undefined) return { messages: offsets.length, next: null };
    const { messages, next } = await this.#messages.removeDeadLetters({ ...args, after: null, retry: true });
    return { messages: offsets.length + messages, next };
  }

  /** A queue keeps a skipped message as a dead letter. The message of a consumer group stays in its stream. */
  async skip(args: SkipFailuresArgs): Promise<{ readonly messages: number; readonly offsets: readonly number[] }> {
    const wanted = checkedOffsets(args.offsets);
    const found = await this.#find(args);
    const { streams, id } = found;
    const offsets: number[] = [];
    for (const from of new Set(wanted ?? [0])) {
      const [first] = (await this.#failing(found, from, 1)).messages;
      if (first === undefined || (wanted !== null && first.offset !== from)) continue;
      const { offset, failedAttempts: attempts } = first;
      if (args.group === undefined) {
        this.#messages.requireRoom(found, [first]);
        const failedAt = streams.access.now();
        await this.#lookup.commit(
          streams,
          { kind: "attempted", id, offset, attempts, failure: "rejected", failedAt },
          { freesSpace: false },
        );
      } else await this.#lookup.commit(streams, { kind: "purge", id, offsets: [offset] }, { freesSpace: true });
      offsets.push(offset);
    }
    return { messages: offsets.length, offsets };
  }

  async #find(args: FailuresArgs): Promise<Found> {
    if (args.group === undefined) return this.#lookup.find("queue", args);
    const { found, group } = await findGroup(this.#lookup, { ...args, group: args.group });
    return { streams: found.streams, known: group, id: group.destination.id };
  }

  #failing(found: Found, from: number, limit: number): Promise<QueuePage<FailingMessage>> {
    const request = { kind: "failing", id: found.id, from, limit, consistency: "own" } as const;
    return this.#lookup.read(found, found.streams.access.read(request));
  }
}
