import type { Clock } from "../../../foundation/base/mod.ts";
import type { AclAction } from "../authentication-result.ts";
import type { Expiring } from "../external/expiring-cache.ts";
import type { RightsAnswer, RightsSource } from "../external/external-permissions.ts";
import type { UserFilters } from "./user-queries.ts";

/** The results of the superuser and ACL queries for one user. */
export interface UserRights extends Expiring {
  readonly filters: UserFilters;
}

/** The names that replace `%u` and `%c`. */
export interface ClientNames {
  readonly userName: string;
  readonly clientId: string;
}

/** Matches the topics of one client against the filters of its user, and renews the filters when they expire. */
export class ClientRights implements RightsSource {
  readonly #names: ClientNames;
  readonly #renew: () => Promise<UserRights | null>;
  readonly #clock: Clock;
  #rights: UserRights;

  constructor(names: ClientNames, rights: UserRights, renew: () => Promise<UserRights | null>, clock: Clock) {
    this.#names = names;
    this.#rights = rights;
    this.#renew = renew;
    this.#clock = clock;
  }

  cached(action: AclAction, topic: string): RightsAnswer | null {
    return this.#rights.end > this.#clock.now() ? this.#answer(action, topic) : null;
  }

  async lookUp(action: AclAction, topic: string): Promise<RightsAnswer | null> {
    const rights = await this.#renew();
    if (rights === null) return null;
    this.#rights = rights;
    return this.#answer(action, topic);
  }

  #answer(action: AclAction, topic: string): RightsAnswer {
    const { filters, end } = this.#rights;
    if (filters === "all") return { isAllowed: true, end };
    const levels = topic.split("/");
    return { isAllowed: filters[action].some((filter) => matches(withNames(filter, this.#names), levels)), end };
  }
}

/** Returns null if a name would add a wildcard. */
function withNames(filter: string, { userName, clientId }: ClientNames): string | null {
  if (!filter.includes("%")) return filter;
  if ((filter.includes("%u") && /[+#]/.test(userName)) || (filter.includes("%c") && /[+#]/.test(clientId))) return null;
  return filter.replaceAll(/%[uc]/g, (placeholder) => (placeholder === "%u" ? userName : clientId));
}

/**
 * Matches as mosquitto-go-auth does: wildcards also match a level that begins with `$`, and the wildcards of a
 * subscription are ordinary levels. `a/+` therefore allows subscribing to `a/#`; each delivery is still checked.
 */
function matches(filter: string | null, topic: readonly string[]): boolean {
  if (filter === null) return false;
  const levels = filter.split("/");
  for (const [index, level] of levels.entries()) {
    if (level === "#") return index === levels.length - 1;
    if (index >= topic.length || (level !== "+" && level !== topic[index])) return false;
  }
  return levels.length === topic.length;
}
