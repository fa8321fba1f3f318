import type { Accepted, AuthenticationRequest, Refused, Unknown } from "../../../security/authentication/mod.ts";
import { type AuthPacket, ProtocolError, ReasonCode } from "../../../foundation/protocol/mod.ts";
import type { Connection } from "../connection.ts";
import { sendPacket } from "../output/send-packet.ts";
import { Hold } from "../state.ts";
import { awaitResult, type Continuation, type PacketSteps, resultOf } from "../input/packet-steps.ts";

/** The outcome of an authentication. */
export interface AuthenticationOutcome<Verdict = Accepted | Refused | Unknown> {
  readonly verdict: Verdict;
  /** The server's final Authentication Data for an accepted client; null if there is none. */
  readonly data: Buffer | null;
}

type Message = Uint8Array | undefined;

/**
 * Enhanced authentication of one client (MQTT 5.0 section 4.12). During the initial exchange the client may send no
 * other packets. During re-authentication, other traffic continues.
 */
export class EnhancedAuthentication {
  readonly method: string;
  readonly #connection: Connection;
  #isInProgress = false;
  /** Receives the client's next message; null while none is expected. */
  #resume: ((message: Message) => void) | null = null;

  constructor(connection: Connection, method: string) {
    this.method = method;
    this.#connection = connection;
  }

  /**
   * Runs one exchange, from the client's first data to the verdict.
   * @throws ProtocolError if the listener does not support the method
   */
  *prove(request: AuthenticationRequest, first: Message): PacketSteps<AuthenticationOutcome<Accepted | Refused>> {
    if (this.#isInProgress) unexpectedAuth("an exchange is already in progress");
    const exchange = this.#connection.listener.authenticator.begin?.(this.method, request) ?? null;
    if (exchange === null) {
      // [MQTT-4.12.0-1]
      const message = "the authentication method is not supported";
      throw new ProtocolError(ReasonCode.badAuthenticationMethod, "MQTT-4.12.0-1", message);
    }
    this.#isInProgress = true;
    for (let message = first; ; message = yield* awaitResult(this.#nextMessage)) {
      const step = yield* resultOf(exchange.take(message ?? null));
      if (step.kind === "finished") {
        this.#isInProgress = false;
        return step;
      }
      // [MQTT-4.12.0-2]
      this.send(ReasonCode.continueAuthentication, step.data);
    }
  }

  readonly #nextMessage: Continuation<Message> = (resume) => {
    this.#resume = resume;
    // Reading from a connecting client was paused while its last message was verified.
    if (this.#connection.phase === "connecting") this.#connection.input.release(Hold.packet);
  };

  /**
   * Passes the client's next message to the exchange.
   * @throws ProtocolError if no message is expected
   */
  take(message: Message): void {
    const resume = this.#resume;
    if (!this.#isInProgress) return unexpectedAuth("no exchange is in progress");
    if (resume === null) return unexpectedAuth("the previous AUTH is still being processed");
    this.#resume = null;
    resume(message);
  }

  /** Sends an AUTH packet. */
  send(reasonCode: ReasonCode, data: Buffer | null): void {
    const more = data === null ? {} : { authenticationData: data };
    // [MQTT-4.12.0-5] The method is always the one from the CONNECT.
    const packet: AuthPacket = { type: "auth", reasonCode, properties: { authenticationMethod: this.method, ...more } };
    if (sendPacket(this.#connection, packet)) return;
    throw new ProtocolError(ReasonCode.packetTooLarge, "MQTT-3.1.2-24", "AUTH exceeds the Maximum Packet Size");
  }
}

function unexpectedAuth(message: string): never {
  throw new ProtocolError(ReasonCode.protocolError, "4.12", `AUTH while ${message}`);
}
