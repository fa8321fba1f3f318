import type { Connection } from "../connection.ts";
import { Hold } from "../state.ts";

/** A connection that the broker closed because another connection used its client identifier. */
export interface Takeover {
  /** The session key. */
  readonly clientId: string;
  readonly address: string;
  readonly userName: string | null;
  /** Milliseconds since 1970. */
  readonly connectedAt: number;
  readonly takenOverAt: number;
  /**
   * True if the peer responded by closing its side in an orderly way. The peer of a stale connection resets it or is
   * silent. False if the close may precede the takeover.
   */
  readonly wasAlive: boolean;
}

/** Takeovers with a longer client identifier and user name are not reported, to bound memory. */
const charactersMax = 1024;

/** Follows the connections that were taken over until they close, to learn whether their peers were still running. */
export class Takeovers {
  /** Receives each takeover when its connection has closed. Set by the shard's operations, which are created later. */
  onTakeover: ((takeover: Takeover) => void) | null = null;
  readonly #closing = new Map<Connection, Takeover>();

  /** Call at a takeover. A client that has closed its connection does not compete for the identifier. */
  begin(connection: Connection): void {
    const { clientId, connectedAt, identity, channel, context, input, leftover } = connection;
    if (input.isCloseDeferred || leftover?.hasEnded === true) return;
    const { userName } = identity;
    if (clientId.length + (userName?.length ?? 0) > charactersMax) return;
    const takenOverAt = Math.floor(context.dependencies.loop.wallTime());
    // The client's own close may wait in a socket that is paused. Leftover input with a stand-in is read to its end.
    const wasAlive = leftover === null ? input.held === Hold.nothing : leftover.standIn !== null;
    const address = channel.remoteAddress;
    this.#closing.set(connection, { clientId, address, userName, connectedAt, takenOverAt, wasAlive });
  }

  /** Call when leftover input shows that its client has left before it could learn of the takeover. */
  cancel(connection: Connection): void {
    this.#closing.delete(connection);
  }

  /** Call when any connection has closed. @param cause the transport's error, or null after an orderly close */
  closed(connection: Connection, cause: string | null): void {
    const takeover = this.#closing.size === 0 ? undefined : this.#closing.get(connection);
    if (takeover === undefined) return;
    this.#closing.delete(connection);
    this.onTakeover?.({ ...takeover, wasAlive: takeover.wasAlive && cause === null });
  }
}
