// Decides when the commands acknowledge a message. By itself, the client library acknowledges every message on arrival.

import type { IPublishPacket, MqttClient } from "mqtt";

/** `decline` leaves the message with the broker, which redelivers it to a persistent session or another worker. */
export type Receipt = "acknowledge" | "decline";

/** A received message. `topic` is also set if the packet has only a topic alias. */
export interface ReceivedMessage {
  readonly topic: string;
  readonly payload: Buffer;
  readonly packet: IPublishPacket;
}

/** Handles one message. The next packet is read after the call of `settle`. */
export type MessageHandler = (message: ReceivedMessage, settle: (receipt: Receipt) => void, client: MqttClient) => void;

/** The client emits this error for each declined message. The connection stays usable. */
export const declined: Error = new Error("the message was not acknowledged");

/** The handler of a command that prints no messages, but may resume a session that has some. */
export const declineAll: MessageHandler = (_, settle) => settle("decline");

/**
 * Passes each message to `handle` before its PUBACK or PUBREC, either of which lets the broker delete the message.
 * Call before the CONNACK arrives, because the messages of a resumed session follow it immediately.
 */
export function handleMessages(client: MqttClient, handle: MessageHandler): void {
  client.on("message", (topic, payload, packet) => {
    if (packet.qos === 0) handle({ topic, payload, packet }, () => {}, client);
  });
  // Set here, because the constructor accepts this option only for MQTT 5.0.
  client.options.customHandleAcks = (topic, payload, packet: IPublishPacket, done) => {
    const run = (): void =>
      handle({ topic, payload, packet }, (receipt) => done(receipt === "acknowledge" ? 0 : declined), client);
    // The store has the QoS 2 messages that were handled and await their PUBREL.
    if (packet.qos === 2 && packet.dup) client.incomingStore.get(packet, (missing) => (missing ? run() : done(0)));
    else run();
  };
}
