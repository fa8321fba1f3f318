import { LRUCache } from "lru-cache";
import { type ClaimedNames, type Denial, hostOf } from "../../../foundation/base/mod.ts";

/** Repeated connection attempts of one client that the broker refused for the same reason. */
export interface RefusedClient {
  /** The identifier in CONNECT, which may be empty. Null if the connection was refused before CONNECT was read. */
  readonly clientId: string | null;
  /** Absent if the client has no tenant, or was refused before its tenant was known. */
  readonly tenant?: string;
  /** The user name in CONNECT or the name in a refused certificate, which may not be verified. */
  readonly userName: string | null;
  /** The address of the last attempt. */
  readonly address: string;
  readonly listener: string;
  readonly reasonCode: number | null;
  readonly reason: string;
  readonly attempts: number;
  /** Milliseconds since 1970. */
  readonly firstAt: number;
  readonly lastAt: number;
}

const entriesMax = 1000;
/** Refusals are reported for one hour. */
const keptMilliseconds = 3_600_000;
const charactersMax = 256;

/** Truncates a text that a client controls. The result is a copy, because a slice would keep the whole text alive. */
export function shortened(text: string): string {
  return text.length <= charactersMax ? text : `${Buffer.from(text.slice(0, charactersMax)).toString()}…`;
}

/** Returns a key that is equal for the repeated attempts of one client. */
export function refusalKeyOf(refused: Omit<RefusedClient, "attempts" | "firstAt" | "lastAt">): string {
  const { tenant, clientId, userName, address, listener, reason } = refused;
  return JSON.stringify([tenant, clientId, userName, hostOf(address), listener, reason]);
}

/** The clients that this shard has refused most recently. A client that retries takes one entry. */
export class RefusedClients {
  readonly #entries = new LRUCache<string, RefusedClient>({ max: entriesMax });
  readonly #wallTime: () => number;

  constructor(wallTime: () => number) {
    this.#wallTime = wallTime;
  }

  add(denial: Denial, claimed: ClaimedNames | null): void {
    const { tenant, address, listener, reasonCode, reason, unverifiedName = null } = denial;
    // An assigned identifier differs on every attempt, and an invalid identifier is not part of the denial.
    const { clientId = denial.clientId, userName = unverifiedName } = claimed ?? {};
    const refused = {
      clientId: clientId === null ? null : shortened(clientId),
      ...(tenant === undefined ? {} : { tenant }),
      userName: userName === null ? null : shortened(userName),
      address,
      listener,
      reasonCode,
      reason: shortened(unverifiedName === null ? reason : `${reason} (the name is unverified)`),
    };
    const key = refusalKeyOf(refused);
    const lastAt = Math.floor(this.#wallTime());
    const earlier = this.#entries.get(key);
    const { attempts = 0, firstAt = lastAt } = earlier !== undefined && isRecent(earlier, lastAt) ? earlier : {};
    this.#entries.set(key, { ...refused, attempts: attempts + 1, firstAt, lastAt });
  }

  forgetTenant(tenant: string): void {
    for (const [key, refused] of Array.from(this.#entries)) if (refused.tenant === tenant) this.#entries.delete(key);
  }

  /** Returns the refusals of the last hour, newest first. */
  list(): RefusedClient[] {
    const now = this.#wallTime();
    return [...this.#entries.values()].filter((refused) => isRecent(refused, now));
  }
}

function isRecent({ lastAt }: RefusedClient, now: number): boolean {
  return now - lastAt < keptMilliseconds;
}
