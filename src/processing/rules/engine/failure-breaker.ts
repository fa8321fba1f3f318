// The circuit breaker of a rule's WebAssembly module. A failure is expensive, so failures must be limited. But they
// usually depend on the message, so the breaker excludes as few messages as it can: first one client's messages, and
// only then one size class. A rule that would lose the excluded messages of a size class paces them instead.

import { qualified } from "../../../foundation/protocol/mod.ts";

/** This many failures within a minute disable the module for a client. */
const clientFailuresMax = 10;

/** Failures that take this long within a minute make a client a suspect, whose calls get less time. */
const suspectMilliseconds = 400;

/** Failures that take this long within a minute disable the module for a size class. */
const classMillisecondsMax = 1000;

/** The least time that a failure counts, because the module also needs a new instance. */
const failureMillisecondsMin = 10;

/** Fewer clients than this cannot disable a size class. Their own limit bounds their cost. */
const classClientsMin = 3;

/** While a size class is disabled, each failure pauses the paced messages for this multiple of its duration. */
const pauseFactor = 4;

const minute = 60_000;

/** The properties of a message that the breaker distinguishes. */
export interface BreakerMessage {
  readonly publisherId: string;
  readonly tenant?: string | undefined;
  readonly payloadBytes: number;
}

/** The failures of a client or size class in one minute. */
interface Failures {
  count: number;
  milliseconds: number;
  readonly clients: Set<string>;
  /** The clients that a disabled size class does not apply to, because their latest message has not failed. */
  readonly exempt: Set<string>;
  /** When the record is discarded: a minute after its first failure, or after it disabled the module. */
  endsAt: number;
  isDisabled: boolean;
}

/** Counts the failures of one version of a module. Times are in monotonic milliseconds. */
export class FailureBreaker {
  readonly #clients = new Map<string, Failures>();
  readonly #classes = new Map<string, Failures>();
  #disabledUntil = 0;
  #pausedUntil = 0;
  #suspectsUntil = 0;

  /** False if the module is enabled for all messages. Does not need the time, so that most messages skip the clock. */
  get mayBeDisabled(): boolean {
    return this.#disabledUntil > 0;
  }

  /** Returns why the module is disabled for this message, or null if it may run. */
  disabledFor({ publisherId, tenant, payloadBytes }: BreakerMessage, now: number): "client" | "size" | null {
    if (now >= this.#disabledUntil) this.#disabledUntil = 0;
    const client = qualified(tenant, publisherId);
    if (isDisabled(this.#clients.get(client), now)) return "client";
    const sizeClass = this.#classes.get(classKeyOf(tenant, payloadBytes));
    return isDisabled(sizeClass, now) && sizeClass?.exempt.has(client) === false ? "size" : null;
  }

  /** True if the client's recent failures were slow. */
  isSuspect(message: BreakerMessage, now: number): boolean {
    if (now >= this.#suspectsUntil) return false;
    const client = this.#clients.get(qualified(message.tenant, message.publisherId));
    return client !== undefined && now < client.endsAt && client.milliseconds >= suspectMilliseconds;
  }

  /** When the next paced message may run. */
  get pausedUntil(): number {
    return this.#pausedUntil;
  }

  /** Notes a call that has not failed, so that the client's next messages are not paced. */
  countSuccess({ publisherId, tenant, payloadBytes }: BreakerMessage): void {
    const sizeClass = this.#classes.get(classKeyOf(tenant, payloadBytes));
    if (sizeClass?.isDisabled === true) sizeClass.exempt.add(qualified(tenant, publisherId));
  }

  /** Counts a failed call that took `milliseconds`. */
  count({ publisherId, tenant, payloadBytes }: BreakerMessage, now: number, milliseconds: number): void {
    const client = currentOf(this.#clients, qualified(tenant, publisherId), now);
    if (++client.count >= clientFailuresMax) this.#disable(client, now);
    client.milliseconds += milliseconds;
    if (client.milliseconds >= suspectMilliseconds) this.#suspectsUntil = now + minute;
    const sizeClass = currentOf(this.#classes, classKeyOf(tenant, payloadBytes), now);
    const cost = Math.max(failureMillisecondsMin, milliseconds);
    sizeClass.milliseconds += cost;
    sizeClass.clients.add(qualified(tenant, publisherId));
    sizeClass.exempt.delete(qualified(tenant, publisherId));
    if (sizeClass.isDisabled) {
      this.#pausedUntil = Math.max(this.#pausedUntil, now) + pauseFactor * cost;
    } else if (sizeClass.milliseconds >= classMillisecondsMax && sizeClass.clients.size >= classClientsMin) {
      this.#disable(sizeClass, now);
    }
  }

  #disable(failures: Failures, now: number): void {
    failures.isDisabled = true;
    failures.endsAt = now + minute;
    this.#disabledUntil = failures.endsAt;
  }
}

function isDisabled(failures: Failures | undefined, now: number): boolean {
  return failures !== undefined && failures.isDisabled && now < failures.endsAt;
}

/** Returns the key's record, and discards all expired records. */
function currentOf<Key>(records: Map<Key, Failures>, key: Key, now: number): Failures {
  for (const [other, { endsAt }] of records) if (now >= endsAt) records.delete(other);
  const failures = records.get(key) ?? {
    count: 0,
    milliseconds: 0,
    clients: new Set(),
    exempt: new Set(),
    endsAt: now + minute,
    isDisabled: false,
  };
  records.set(key, failures);
  return failures;
}

/** Each tenant has its own classes, so that its failures do not disable the module for other tenants. */
function classKeyOf(tenant: string | undefined, bytes: number): string {
  return qualified(tenant, String(sizeClassOf(bytes)));
}

/** The classes end at 1, 4, 16, 64 and 256 KiB. The last class has all larger payloads. */
function sizeClassOf(bytes: number): number {
  let sizeClass = 0;
  while (sizeClass < 5 && bytes > 1024 << (2 * sizeClass)) sizeClass++;
  return sizeClass;
}
