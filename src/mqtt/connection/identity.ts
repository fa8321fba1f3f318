import type { AuthenticationResult } from "../../security/authentication/mod.ts";
import type { WheelEntry } from "../../foundation/base/mod.ts";
import { ReasonCode } from "../../foundation/protocol/mod.ts";
import { reapplyLimits } from "./admit.ts";
import type { Connection } from "./connection.ts";
import { closeConnection } from "./close.ts";
import { permissionsOf } from "./principal.ts";

/** Sets the client's identity after authentication or re-authentication. */
export function setIdentity(connection: Connection, identity: AuthenticationResult): void {
  connection.identity = identity;
  connection.credentialExpiry?.cancel();
  const end = Math.min(identity.expiresAt ?? Infinity, connection.listener.tlsExpiry?.(connection.channel) ?? Infinity);
  connection.credentialExpiry = end === Infinity ? null : new CredentialExpiry(connection, end);
}

/** Gives a connected client the groups, rules and limits of a new identity of the same user. */
export function renewIdentity(connection: Connection, identity: AuthenticationResult): void {
  const { session } = connection;
  if (session === null) return;
  setIdentity(connection, identity);
  connection.permissions = permissionsOf(connection, session.clientId, identity);
  connection.armGates();
  session.permissions = connection.permissions;
  reapplyLimits(connection, identity);
}

/** Maximum timer delay in milliseconds. The expiry is rechecked hourly because the wall clock may change. */
const waitMax = 3_600_000;

/** Closes a connection when its credentials, such as a token or a certificate, expire. */
export class CredentialExpiry implements WheelEntry {
  wheelNext: WheelEntry | null = null;
  wheelPrevious: WheelEntry | null = null;
  wheelSlot = -1;
  wheelDue = -1;
  readonly #connection: Connection;
  readonly #expiresAt: number;

  /** @param expiresAt milliseconds since 1970 */
  constructor(connection: Connection, expiresAt: number) {
    this.#connection = connection;
    this.#expiresAt = expiresAt;
    this.#schedule();
  }

  onWheel(): void {
    // The wall clock may have been set back meanwhile.
    if (this.#connection.context.dependencies.loop.wallTime() < this.#expiresAt) {
      this.#schedule();
      return;
    }
    const { statistics } = this.#connection.context;
    statistics.proofsExpired++;
    closeConnection(this.#connection, ReasonCode.maximumConnectTime, "the client's credentials have expired");
  }

  cancel(): void {
    this.#connection.context.dependencies.loop.wheel.cancel(this);
  }

  #schedule(): void {
    const { turn, dependencies } = this.#connection.context;
    // Cap the delay, because an issuer may set an arbitrarily distant expiry.
    dependencies.loop.wheel.schedule(
      this,
      turn.now + Math.min(this.#expiresAt - dependencies.loop.wallTime(), waitMax),
    );
  }
}
