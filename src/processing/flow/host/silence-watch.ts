// The shard's side of the `silence` step: it reports outages to the flow thread, and passes on an operator's requests.
import { PendingCalls } from "../../../foundation/async/mod.ts";
import type { Clock, Timer } from "../../../foundation/base/mod.ts";
import type { LocalClient } from "../../../mqtt/session/mod.ts";
import { forgottenKeyMarker } from "../steps/decode-step.ts";
import type { SilenceReply, SilenceRequest, SilentKeys } from "../windows/silence-step.ts";
import { appendRecord } from "./stored-births.ts";

/** Dependencies of a {@link SilenceWatch}. */
export interface SilenceDependencies {
  readonly clock: Clock;
  /** Passes a request to the flow thread. A request without a number gets no reply. */
  readonly askSilence?: (number: number | null, request: SilenceRequest) => void;
}

const pollMilliseconds = 500;
/** A longer gap between two polls means that the process was suspended, or that the clock was set. */
const gapMillisecondsMax = 3000;
const replyMilliseconds = 4000;

/** Tells the step when the flow could not have received messages, and lists and forgets its keys. */
export class SilenceWatch {
  readonly #dependencies: SilenceDependencies;
  readonly #client: LocalClient;
  readonly #isLoading: () => boolean;
  readonly #calls = new PendingCalls<SilenceReply>();
  #timer: Timer;
  /** The last poll, in milliseconds since 1970, and whether messages were refused then. */
  #last: { readonly time: number; readonly isRefusing: boolean };

  /** @param client the flow's queue @param isLoading true until the flow thread has the stored keys */
  constructor(dependencies: SilenceDependencies, client: LocalClient, isLoading: () => boolean) {
    this.#dependencies = dependencies;
    this.#client = client;
    this.#isLoading = isLoading;
    this.#last = { time: Math.floor(dependencies.clock.wallTime()), isRefusing: false };
    this.#timer = dependencies.clock.after(pollMilliseconds, () => this.#poll());
  }

  /** Returns null if the flow thread does not respond. */
  async list(after: string | null, limit: number): Promise<SilentKeys | null> {
    const reply = await this.#ask({ action: "list", after, limit });
    return reply !== null && "items" in reply ? reply : null;
  }

  /** Resolves once the key is durably forgotten: with false if it is unknown, and null without a response. */
  async forget(key: string, tenant: string | undefined): Promise<boolean | null> {
    const { session } = this.#client;
    const reply = session.context.journal.canCommit ? await this.#ask({ action: "forget", key, tenant }) : null;
    if (reply === null || "items" in reply || session.writer !== this.#client) return null;
    // The marker outlasts a crash, and follows the key's messages that are still queued.
    for (const stored of reply) appendRecord(session, forgottenKeyMarker(stored), this.#dependencies.clock.now());
    this.#client.pumpLater();
    await this.#client.committed();
    return reply.length > 0;
  }

  /** Call before a batch is sent. After a suspension, messages can arrive before the overdue timer runs. */
  noteSuspension(): void {
    if (Math.abs(this.#dependencies.clock.wallTime() - this.#last.time) <= gapMillisecondsMax) return;
    this.#timer.cancel();
    this.#poll();
  }

  settle(number: number, reply: SilenceReply): void {
    this.#calls.resolve(number, reply);
  }

  close(): void {
    this.#timer.cancel();
    this.#calls.resolveAll(null);
  }

  #ask(request: SilenceRequest): Promise<SilenceReply> {
    const { clock, askSilence } = this.#dependencies;
    if (this.#isLoading()) return Promise.resolve(null);
    const timeout = { clock, milliseconds: replyMilliseconds, reply: null };
    return this.#calls.call((number) => askSilence?.(number, request), { timeout });
  }

  #poll(): void {
    const { clock, askSilence } = this.#dependencies;
    const { session } = this.#client;
    const last = this.#last;
    const time = Math.floor(clock.wallTime());
    const isRefusing = !session.context.journal.acceptsData || session.filled >= 1;
    this.#last = { time, isRefusing };
    this.#timer = clock.after(pollMilliseconds, () => this.#poll());
    if (isRefusing || last.isRefusing || Math.abs(time - last.time) > gapMillisecondsMax)
      askSilence?.(null, { action: "outage", from: last.time, to: time });
  }
}
