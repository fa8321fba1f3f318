// Decides whether a client may have a session that another user has connected to last: `session_ownership`.
import { FaultLogger, shellWord } from "../../../foundation/base/mod.ts";
import { localName, ReasonCode, tenantOf } from "../../../foundation/protocol/mod.ts";
import { decodeLastConnection, type LastConnection, lostUser } from "../../../storage/store/mod.ts";
import type { ClientWriter, RemovedUserCheck } from "../../session/mod.ts";
import { ConnectRefused } from "../close.ts";
import { shown } from "../client-problems.ts";
import type { Connection } from "../connection.ts";
import { describeConnection } from "../connection-record.ts";
import { type PacketSteps, resultOf } from "../input/packet-steps.ts";

/** What a shard can find out about the user of a session. */
export interface OwnerLookups {
  readonly isRemoved: RemovedUserCheck;
  /** Asks all shards. Null if none has the session. */
  lastConnectionOf(client: { readonly clientId: string; readonly tenant?: string }): Promise<LastConnection | null>;
}

/** A client that asks for a session. It may be hypothetical. */
type Applicant = Pick<Connection, "context" | "listener" | "identity">;

/** Returns true unless another user keeps the session on this shard. Changes no state, and logs no refusal. */
export function mayHaveSession(client: Applicant, clientId: string): boolean | Promise<boolean> {
  const { context, identity } = client;
  const owner = isExempt(client, clientId) ? null : context.dependencies.sessions.userOf(clientId);
  if (owner === null || owner === identity.userName) return true;
  return mayTakeFrom(client, clientId, owner, lastConnectionHere(client, clientId));
}

function isExempt({ context, identity }: Applicant, clientId: string): boolean {
  return context.settings.checksSessionUser === false || identity.userName === localName(clientId);
}

function isPassedThrough({ context, identity }: Applicant): boolean {
  if (context.settings.checksSessionUser === true || identity.userName === null) return false;
  return identity.credential?.isNamePassedThrough === true;
}

/** Returns the current connection of an online session, as {@link OwnerLookups.lastConnectionOf} does. */
function lastConnectionHere({ context }: Applicant, clientId: string): LastConnection {
  const { sessions } = context.dependencies;
  const session = sessions.get(clientId) ?? sessions.awaited.get(clientId);
  const writer = session?.writer ?? null;
  return isConnection(writer) ? describeConnection(writer) : decodeLastConnection(session?.lastConnection ?? "");
}

/** `instanceof` would make an import cycle. */
function isConnection(writer: ClientWriter | null): writer is Connection {
  return writer?.identity !== undefined;
}

function mayTakeFrom(
  client: Applicant,
  clientId: string,
  owner: string,
  last: LastConnection,
): boolean | Promise<boolean> {
  const { context, listener, identity } = client;
  const { authenticator } = context.listeners.get(last.listener ?? "") ?? listener;
  // Such a name may change at each login. It still cannot take the session of a user with verified credentials.
  if (isPassedThrough(client) && authenticator.mayVerifyUser?.(owner) === false) return true;
  // After a repair has lost the user, a site without users must not be locked out.
  if (owner === lostUser) return identity.userName === null && context.settings.checksSessionUser === null;
  if (owner === identity.userName) return true;
  return context.owners?.isRemoved(owner, tenantOf(clientId), last.listener, last) ?? false;
}

/** One client's attempt to have the session of its client identifier. */
export class SessionEntitlement {
  /** The user whose session the client may take. Undefined: any user's. */
  userName: string | null | undefined;
  readonly #connection: Connection;
  readonly #clientId: string;

  constructor(connection: Connection, clientId: string) {
    this.userName = isExempt(connection, clientId) ? undefined : connection.identity.userName;
    this.#connection = connection;
    this.#clientId = clientId;
  }

  /** @throws ConnectRefused if the session is on this shard, and its user keeps it */
  *checkHere(): PacketSteps {
    // The session can get another user during a lookup.
    for (let owner = this.#otherOwnerHere(); owner !== null; owner = this.#otherOwnerHere()) {
      yield* this.#takeFrom(owner, lastConnectionHere(this.#connection, this.#clientId));
    }
  }

  /** The user of the session on this shard, unless the client may take the session. */
  #otherOwnerHere(): string | null {
    if (this.userName === undefined) return null;
    const owner = this.#connection.context.dependencies.sessions.userOf(this.#clientId);
    return owner === this.userName || owner === this.#connection.identity.userName ? null : owner;
  }

  /**
   * Call after another shard has responded that the session belongs to another user.
   * @throws ConnectRefused if that user keeps the session
   */
  *checkElsewhere(): PacketSteps {
    const tenant = tenantOf(this.#clientId);
    const client = { clientId: localName(this.#clientId), ...(tenant === undefined ? {} : { tenant }) };
    const last = yield* resultOf(this.#connection.context.owners?.lastConnectionOf(client) ?? null);
    const owner = last?.releasedTo ?? last?.userName ?? null;
    if (last !== null && owner !== null) return yield* this.#takeFrom(owner, last);
    // Only the will of the session is left.
    if (!isPassedThrough(this.#connection)) this.refuse();
    this.userName = undefined;
    return undefined;
  }

  /** Call when the client has its session. */
  admitted(): void {
    const { context } = this.#connection;
    FaultLogger.endRefusal(context.dependencies.hooks.logger, "sessionRefused", this.#problemKey);
  }

  /** @throws ConnectRefused always */
  refuse(): never {
    const { context, identity, namespace } = this.#connection;
    const [client, user] = [shown(this.#clientId), identity.userName === null ? null : shown(identity.userName)];
    const words = [shellWord(client), ...(user === null ? [] : ["--to", shellWord(user)])];
    const subject =
      `client ${client} of ${user === null ? "no user" : `user ${user}`} is refused, because its session belongs to ` +
      `another user; to hand it over, run: akasa sessions release ${words.join(" ")}` +
      (namespace?.tenant === undefined ? "" : ` --tenant ${namespace.tenant}`);
    // A shortened or escaped name would release another session.
    const isExact = client === localName(this.#clientId) && user === identity.userName;
    const release = isExact && { about: { clientId: client, ...(user !== null && { userName: user }) } };
    const fault = { kind: "sessionRefused", subject, tenant: namespace?.tenant, ...release } as const;
    FaultLogger.noteRefusal(context.dependencies.hooks.logger, this.#problemKey, fault, context.turn.now);
    const reason = "the client identifier belongs to another user";
    throw new ConnectRefused(ReasonCode.notAuthorized, reason, `${reason}; see akasa sessions release`);
  }

  get #problemKey(): string {
    return `${this.#clientId}\0${this.#connection.identity.userName ?? ""}`;
  }

  *#takeFrom(owner: string, last: LastConnection): PacketSteps {
    const isFree = yield* resultOf(mayTakeFrom(this.#connection, this.#clientId, owner, last));
    if (!isFree) this.refuse();
    this.userName = owner;
  }
}
