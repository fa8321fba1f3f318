// The mistakes that MQTT cannot report to a client, so that only an operator can notice them.
import { type Fault, safeText } from "../../../foundation/base/mod.ts";
import {
  type FilterTarget,
  isAnnouncement,
  localName,
  type Qos,
  qualified,
  type TopicName,
} from "../../../foundation/protocol/mod.ts";
import type { Decision } from "../../../security/authentication/mod.ts";
import type { Connection } from "../connection.ts";
import { principalOf } from "./principal.ts";

const quietMilliseconds = 60_000;
const tenantsMax = 20;
const clientsPerTenantMax = 5;
const nameCharactersMax = 200;

/** A refusal without a reason code comes from the client's permissions. */
type Denied = Omit<Decision & { readonly allowed: false }, "allowed">;

interface Entry {
  readonly fault: Fault;
  lastAt: number;
  /** Default: the mistake lasts until a minute after `lastAt`. */
  readonly lasts?: () => boolean;
}

/** A few of the clients that currently have such an error, each with its first error. */
export class ClientMistakes {
  readonly #tenants = new Map<string | undefined, Map<string, Entry>>();

  /** MQTT 3 and QoS 0 have no negative acknowledgement. Allocates only for a client that it adds. */
  noteDenial(connection: Connection, topic: TopicName, qos: Qos, denial: Denied): void {
    // Bridges announce their state on a topic that access rules rarely cover.
    if ((connection.version === 5 && qos > 0) || denial.isTemporary === true || isAnnouncement(topic)) return;
    const { clientId, namespace, context } = connection;
    const tenant = namespace?.tenant;
    const known = this.#tenants.get(tenant)?.get(clientId);
    if (known !== undefined) known.lastAt = context.turn.now;
    else
      this.#withRoom(tenant)?.set(clientId, {
        fault: { kind: "publishDenied", subject: subjectOf(connection, topic, denial), tenant },
        lastAt: context.turn.now,
      });
  }

  /** Reports a subscription to a missing stream or queue, until that exists or the client has left or unsubscribed. */
  noteMissingDestination(connection: Connection, { filter, shareName }: FilterTarget): void {
    const { clientId, namespace, context } = connection;
    const tenant = namespace?.tenant;
    const routed = { filter: qualified(tenant, filter), shareName };
    this.#withRoom(tenant)?.set(clientId, {
      fault: { kind: "destinationMissing", subject: `${shown(filter)} (client ${shown(localName(clientId))})`, tenant },
      lastAt: context.turn.now,
      lasts: () =>
        (connection.session?.subscriptions.get(routed) ?? null) !== null &&
        context.streams?.addresses(connection, filter) !== true,
    });
  }

  /** Forgets the mistakes that have ended, and returns the other mistakes. */
  faults(now: number): Fault[] {
    for (const [tenant, clients] of this.#tenants) {
      for (const [clientId, { lastAt, lasts }] of clients)
        if (!(lasts?.() ?? now - lastAt < quietMilliseconds)) clients.delete(clientId);
      if (clients.size === 0) this.#tenants.delete(tenant);
    }
    return [...this.#tenants.values()].flatMap((clients) => Array.from(clients.values(), ({ fault }) => fault));
  }

  /** Returns the entries of a tenant, or null if no entry can be added. */
  #withRoom(tenant: string | undefined): Map<string, Entry> | null {
    if (!this.#tenants.has(tenant) && this.#tenants.size < tenantsMax) this.#tenants.set(tenant, new Map());
    const clients = this.#tenants.get(tenant);
    return clients !== undefined && clients.size < clientsPerTenantMax ? clients : null;
  }
}

/** Names a rule by its line, because viewers and tenants must not read the rules. */
function subjectOf(connection: Connection, topic: TopicName, { reason, reasonCode }: Denied): string {
  const { authorizer } = connection.context.dependencies;
  const answer =
    reasonCode === undefined ? authorizer.explain(principalOf(connection), { action: "publish", topic }) : null;
  const cause = answer?.allowed === false ? (answer.summary ?? answer.explanation) : shown(reason);
  const { userName } = connection.identity;
  const user = userName === null ? "" : ` (user ${shown(userName)})`;
  return `client ${shown(localName(connection.clientId))}${user} publishes to ${shown(topic)}; ${cause}`;
}

function shown(name: string): string {
  return safeText(name.slice(0, nameCharactersMax).toWellFormed());
}
