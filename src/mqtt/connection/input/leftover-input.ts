// Publishes the messages that still wait when their connection is taken over. The session moves on at once. The old
// connection stays open for the broker, so that rate limits, hooks, bans and revocations keep applying to it.
import { PacketType } from "../../../foundation/protocol/mod.ts";
import { PublishFlag, type Session } from "../../session/mod.ts";
import { closeConnection, guarded, sendTakenOver } from "../close.ts";
import type { Connection } from "../connection.ts";
import { leftoverMillisecondsMax } from "../handshake/connection-order.ts";
import { Hold } from "../state.ts";
import { quietMilliseconds, readingMillisecondsMax } from "./unread-input.ts";
import { ConnectionTimer } from "../connection-timer.ts";

/** Large reads show that the socket has a backlog, which may be read for longer than the input of a live client. */
const backlog = { readBytes: 16_000, millisecondsMax: 5000 } as const;

/**
 * The socket is emptied before the takeover is reported, because a write makes a peer that has exited reset the
 * connection and discard its unsent data.
 *
 * * `probing`: waits a few turns to see whether the socket has more input, and for the PUBACKs of routed messages.
 * * `reading`: moves input to the backlog, until DISCONNECT, the end of the stream or a pause.
 * * `publishing`: the channel has ended, and only the backlog is left.
 */
type State = { readonly name: "probing" | "reading" | "publishing" };

/** The state of a connection between its takeover and its last message. */
export class LeftoverInput extends ConnectionTimer {
  /** Holds the will until the last message is published. Null if the input is only counted as dropped. */
  standIn: Session | null = null;
  readonly #takenOverAt: number;
  readonly #isResumed: boolean;
  readonly #wasStored: boolean;
  /** The session that has moved on, and the will that it had. A resumed session keeps a delayed will. */
  readonly #origin: Pick<Session, "will"> & { readonly session: Session | null };
  #state: State = this.#probe();
  /** After one dropped message, all later messages are dropped, because they may use its topic alias. */
  #isFull = false;

  /** @param takeover `isResumed`: the new connection continues the session */
  constructor(connection: Connection, takeover: { readonly isResumed: boolean }) {
    super(connection);
    this.#takenOverAt = connection.context.turn.now;
    this.#wasStored = connection.session?.persistent === true;
    this.#origin = { session: connection.session, will: connection.session?.will ?? null };
    this.#isResumed = takeover.isResumed;
    if ((connection.input.held & (Hold.rate | Hold.store)) !== 0) this.onInput(0);
  }

  /** Publishes the will of {@link standIn}. */
  publishWill(standIn: Session): void {
    const { turn, dependencies, willChecks } = this.connection.context;
    const { sessions } = dependencies;
    willChecks.recordSender(this.connection, standIn);
    sessions.wills.publish(standIn);
    // No other shard can object while the next connection is known to wait for this connection.
    const isAwaited = this.#wasStored || sessions.get(standIn.clientId)?.online === true;
    if (isAwaited && turn.now - this.#takenOverAt < readingMillisecondsMax) sessions.wills.returned(standIn.clientId);
  }

  /** Call for a DISCONNECT that discards the will. The next connection may not have cancelled a delayed will yet. */
  discardDelayedWill(): void {
    const { session, will } = this.#origin;
    if (will !== null && session?.will === will) this.connection.context.dependencies.sessions.wills.cancel(session);
  }

  /** True once the client has been sent the end of the connection. */
  get hasEnded(): boolean {
    return this.#state.name === "publishing";
  }

  /**
   * Returns true for a PUBLISH with this first byte that is left to the client's retransmission [MQTT-4.4.0-1]. Only
   * the session can detect a duplicate at QoS 2. A client that has sent DISCONNECT may never resend its QoS 1 messages.
   */
  skips(first: number): boolean {
    const marks = first & (PublishFlag.qos2 | PublishFlag.dup);
    if (!this.#isResumed) return marks === (PublishFlag.qos2 | PublishFlag.dup);
    return (
      marks !== 0 ||
      ((first & PublishFlag.qos1) !== 0 && this.hasEnded && this.connection.input.limiter?.hasDisconnect !== true)
    );
  }

  /** Returns true while it is unknown whether {@link skips} applies to a packet. */
  postpones(first: number): boolean {
    return this.#isResumed && !this.hasEnded && (first & PublishFlag.qos1) !== 0;
  }

  /** Returns true if a packet that was read after the takeover joins the backlog. */
  keeps(type: number, bytes: number): boolean {
    if (type !== PacketType.publish) return false;
    this.#isFull ||= !this.connection.context.departed.reserve(this.connection, bytes);
    return !this.#isFull;
  }

  /** Call for each read from the socket. */
  onInput(bytes: number): void {
    const { turn } = this.connection.context;
    const latest = this.#takenOverAt + (bytes < backlog.readBytes ? readingMillisecondsMax : backlog.millisecondsMax);
    if (this.#state.name === "publishing" || turn.now >= latest) return;
    this.#state = { name: "reading" };
    this.wakeIn(quietMilliseconds);
  }

  /** Call when no acknowledgement waits any more. */
  onAcknowledged(): void {
    if (this.#state.name === "probing") this.#state = this.#probe();
  }

  /** Call after the client's DISCONNECT, which no valid packet follows. */
  onDisconnect(): void {
    this.#isFull = true;
    this.onClientLeft();
  }

  /** Call when the client has ended its input. */
  onClientLeft(): void {
    if (!this.hasEnded) this.connection.context.takeovers.cancel(this.connection);
    this.endInput();
  }

  /** Reports the takeover to the client, and ends the channel. */
  endInput(): void {
    if (this.#state.name === "publishing") return;
    const { connection } = this;
    this.#state = { name: "publishing" };
    sendTakenOver(connection);
    connection.channel.end();
    this.wakeIn(this.#takenOverAt + leftoverMillisecondsMax - connection.context.turn.now);
    connection.pumpLater();
  }

  #probe(): State {
    const state: State = { name: "probing" };
    this.connection.context.afterPolling(() => {
      if (this.#state !== state || this.connection.isOver) return;
      // The other half is for the will, which `publishWill` has to publish within that time.
      const left = this.#takenOverAt + readingMillisecondsMax / 2 - this.connection.context.turn.now;
      if (this.connection.acksWait && left > 0) this.wakeIn(left);
      else guarded(this.connection, () => this.endInput());
    });
    return state;
  }

  onWheel(): void {
    const { connection } = this;
    if (this.#state.name === "publishing") return guarded(connection, () => closeConnection(connection, null));
    // After a pause of this thread, timers run before sockets are read.
    this.#state = this.#probe();
  }
}
