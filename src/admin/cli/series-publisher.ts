import type { IClientPublishOptions, MqttClient, Packet } from "mqtt";

import { pause, systemClock } from "../../foundation/base/mod.ts";
import { ReasonCode } from "../../foundation/protocol/mod.ts";
import { disconnectText, reconnectMilliseconds } from "./client.ts";

/** A running broker will not accept a message that it has refused this often, which takes at least a minute. */
const refusalsMax = 60;

/** The DISCONNECT codes that blame the client or its message, so that resending would not help. */
const finalCodes: ReadonlySet<number> = new Set([
  ReasonCode.malformedPacket,
  ReasonCode.protocolError,
  ReasonCode.sessionTakenOver,
  ReasonCode.topicNameInvalid,
  ReasonCode.packetTooLarge,
  ReasonCode.retainNotSupported,
  ReasonCode.qosNotSupported,
]);

/** Publishes one message at a time with a client that reconnects, and repeats a message that is refused for now. */
export class SeriesPublisher {
  /** Rejects when the broker will not accept the series. */
  readonly failure: Promise<never>;
  readonly #client: MqttClient;
  /** Refusals of the current message; null between messages. */
  #refusals: number | null = null;
  #onClose: (() => void) | null = null;

  constructor(client: MqttClient) {
    const { promise, reject } = Promise.withResolvers<never>();
    this.failure = promise;
    this.#client = client;
    // Before MQTT 5.0, a broker refuses a message by closing the connection. The library then resends the message.
    client.on("connect", () => {
      if (!this.#mayRepeat()) reject(new Error("the broker keeps closing the connection after the same message"));
    });
    client.on("disconnect", (packet) => {
      if (finalCodes.has(packet.reasonCode ?? 0)) reject(new Error(disconnectText(packet)));
    });
    client.on("close", () => this.#onClose?.());
  }

  /** Resolves when the broker has acknowledged the message, or at QoS 0 when it has been sent. */
  async publish(topic: string, payload: Buffer, settings: IClientPublishOptions): Promise<void> {
    this.#refusals = 0;
    while (!(await this.#send(topic, payload, settings))) await pause(systemClock, reconnectMilliseconds);
    this.#refusals = null;
  }

  /** Returns false if the message has to be repeated. */
  #send(topic: string, payload: Buffer, settings: IClientPublishOptions): Promise<boolean> {
    return new Promise((resolve, reject) => {
      // The library never reports a QoS 0 message that was waiting for a socket that has closed.
      this.#onClose = settings.qos === 0 && this.#client.connected ? () => resolve(true) : null;
      this.#client.publish(topic, payload, settings, (error, response) => {
        // The library fails a message that was waiting behind a retransmission when the connection closed.
        const isUnsent = response === undefined && !this.#client.connected;
        if (!error) resolve(true);
        else if ((isUnsent || isTemporary(response)) && this.#mayRepeat()) resolve(false);
        else reject(error);
      });
    });
  }

  #mayRepeat(): boolean {
    return this.#refusals === null || ++this.#refusals <= refusalsMax;
  }
}

/** A rule and an outage of the store both cause 0x83, so the Reason String decides. */
function isTemporary(response: Packet | undefined): boolean {
  if (response?.cmd !== "puback" && response?.cmd !== "pubrec") return false;
  const reason = response.properties?.reasonString ?? "";
  return response.reasonCode === ReasonCode.quotaExceeded || reason.includes("cannot be stored now");
}
