import { createHmac, randomBytes } from "node:crypto";

import type { Clock } from "../../../foundation/base/mod.ts";

/** A value that is valid until `end`, in clock milliseconds. */
export interface Expiring {
  readonly end: number;
}

/** A bounded cache that evicts the oldest entries. */
export class ExpiringCache<Value extends Expiring> {
  readonly #entriesMax: number;
  readonly #clock: Clock;
  readonly #secret: Buffer = randomBytes(32);
  readonly #entries = new Map<string, Value>();

  constructor(entriesMax: number, clock: Clock) {
    this.#entriesMax = entriesMax;
    this.#clock = clock;
  }

  /** Returns the key for a request. It is a digest with a secret of this cache, so no password stays in memory. */
  keyOf(request: string): string {
    return createHmac("sha256", this.#secret).update(request).digest("base64");
  }

  get(key: string): Value | null {
    const value = this.#entries.get(key);
    return value !== undefined && value.end > this.#clock.now() ? value : null;
  }

  set(key: string, value: Value): void {
    this.#entries.delete(key);
    if (this.#entriesMax === 0) return;
    for (const oldest of this.#entries.keys()) {
      if (this.#entries.size < this.#entriesMax) break;
      this.#entries.delete(oldest);
    }
    this.#entries.set(key, value);
  }

  delete(key: string): void {
    this.#entries.delete(key);
  }

  clear(): void {
    this.#entries.clear();
  }
}
