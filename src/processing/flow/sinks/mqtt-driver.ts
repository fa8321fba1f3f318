// Publishes the rows of a flow to another MQTT broker, and decides which of them count as written.
import type { IClientPublishOptions } from "mqtt";
import { systemClock, withSummary } from "../../../foundation/base/mod.ts";
import { decodeForwardedProperties, encodeForwardedProperties } from "../../../foundation/codec/mod.ts";
import { isTopicName, localName, type Properties, type Qos, ReasonCode } from "../../../foundation/protocol/mod.ts";
import { payloadOf } from "../../rules/mod.ts";
import { ConnectionLost, type MqttLink } from "../bridge/mqtt-link.ts";
import { inflightMaxOf, type Outgoing, type Outlet, type RunProbe } from "../bridge/outlet.ts";
import { AmbiguousRejection, type Driver, PartlyWritten, type Refusal, refusalIn, type Row } from "../driver.ts";
import { countHop, loopRefusal } from "./hops.ts";
import { exceedsSizeLimit, suspectBytesMin } from "./mqtt-probes.ts";

/** `to` of a flow that writes to another broker. */
export interface MqttTarget {
  readonly topic: string;
  readonly payload: string | null;
  readonly qos: Qos;
  readonly max_hops: number;
}

/** Settings and dependencies of an {@link MqttDriver}. */
export interface MqttDriverOptions {
  readonly target: MqttTarget;
  /** The configured in-flight limit, or null for the default. */
  readonly inflightMax: number | null;
  /** Messages from this publisher came from the remote broker, and are not sent back. */
  readonly skippedPublisher: string | null;
  readonly runProbe: RunProbe;
}

/** The state of a row during one write. */
type Outcome =
  | { readonly kind: "sent"; readonly packet: Outgoing }
  | { readonly kind: "accepted" | "skipped" }
  | { readonly kind: "rejected"; readonly reason: string }
  | { readonly kind: "ambiguous"; readonly packet: Outgoing; readonly reason: string; readonly isExplained: boolean };

const accepted: Outcome = { kind: "accepted" };

/** Bytes of a PUBLISH besides its topic, properties and payload, at most. */
const headBytesMax = 13;

/** Reason codes that describe the state of the broker, not the message. */
const temporaryCodes: ReadonlySet<number> = new Set([
  ReasonCode.quotaExceeded,
  ReasonCode.packetIdentifierInUse,
  ReasonCode.packetIdentifierNotFound,
]);

/** Reason codes that brokers use both for outages and for messages that a rule rejects. */
const ambiguousCodes: ReadonlySet<number> = new Set([
  ReasonCode.unspecifiedError,
  ReasonCode.implementationSpecificError,
]);

/** The Reason String of an Akasa broker whose disk has failed or whose cluster has no quorum. */
const storageOutage = /cannot be stored now/;

/** How long an ambiguous rejection is retried. Brokers that give a Reason String usually object to the message. */
const graceMilliseconds = { explained: 3000, unexplained: 45_000 } as const;

/** How often an ambiguously rejected message is resent while the broker accepts other messages. */
const resendsMax = 3;

/** Writes the rows of one flow to one connection. */
export class MqttDriver implements Driver {
  readonly #outlet: Outlet;
  readonly #link: MqttLink;
  readonly #options: MqttDriverOptions;
  readonly #version: 3 | 4 | 5;
  readonly #qos: Qos;
  readonly #inflightMax: number;

  constructor(outlet: Outlet, options: MqttDriverOptions) {
    const { link } = outlet;
    const { protocolVersion: version = 4 } = link.client.options;
    this.#outlet = outlet;
    this.#link = link;
    this.#options = options;
    this.#version = version;
    // [MQTT-3.2.2-11]
    this.#qos = Math.min(options.target.qos, link.client.serverProperties?.maximumQoS ?? 2) as Qos;
    this.#inflightMax = inflightMaxOf(link, { version, max_inflight: options.inflightMax }, this.#qos);
  }

  async write(rows: readonly Row[], signal: AbortSignal): Promise<readonly Refusal[]> {
    const outcomes: (Outcome | undefined)[] = Array.from(rows, () => undefined);
    try {
      await this.#link.whileOpen(signal, async () => {
        await this.#publishAll(rows, outcomes);
        await this.#settleAmbiguous(rows, outcomes);
      });
      return refusalsOf(rows, outcomes);
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      // Responses may still arrive while the broker is probed.
      const known = [...outcomes];
      if (error instanceof ConnectionLost && this.#version < 5) await this.#rejectOversized(known, signal);
      // Everything after the first missing message is sent again, so that the newest message arrives last.
      const missing = known.findIndex((outcome) => !isFinal(outcome));
      const refusals = refusalsOf(rows, known);
      const done = [...(missing < 0 ? rows : rows.slice(0, missing)), ...refusals.map(({ row }) => row)];
      throw new PartlyWritten(error, new Set(done), refusals);
    }
  }

  get isLost(): boolean {
    return !this.#link.isUsable;
  }

  close(): void {
    this.#outlet.close();
  }

  /** Publishes the rows in order, within the in-flight limit. */
  async #publishAll(rows: readonly Row[], outcomes: (Outcome | undefined)[]): Promise<void> {
    let next = 0;
    const publishSome = async (): Promise<void> => {
      for (let index = next++; index < rows.length; index = next++) {
        try {
          const prepared = this.#prepare(rows[index] as Row);
          outcomes[index] = prepared;
          if (prepared.kind !== "sent") continue;
          const outcome = await publish(this.#outlet, prepared.packet);
          if (this.#qos > 0) outcomes[index] = outcome;
        } catch (error) {
          const refusal = refusalIn(error);
          if (refusal === null) {
            next = rows.length;
            throw error;
          }
          outcomes[index] = { kind: "rejected", reason: refusal.message };
        }
      }
    };
    await Promise.all(Array.from({ length: Math.min(rows.length, this.#inflightMax) }, publishSome));
    // QoS 0 has no acknowledgement, but a PINGRESP shows that the broker has read everything before the PINGREQ.
    if (this.#qos === 0) await this.#link.ping();
  }

  /**
   * A message that is rejected repeatedly although a later message was accepted is rejected permanently.
   * @throws AmbiguousRejection no later message was accepted, so the broker may have an outage
   */
  async #settleAmbiguous(rows: readonly Row[], outcomes: (Outcome | undefined)[]): Promise<void> {
    const lastAccepted = outcomes.lastIndexOf(accepted);
    for (let index = 0; index < rows.length; index++) {
      let outcome = outcomes[index];
      if (outcome?.kind !== "ambiguous") continue;
      if (index > lastAccepted) {
        const refusals = refusalsOf(rows, outcomes, "ambiguous");
        // Without a Reason String an outage is likely, so only one message per grace period becomes a dead letter.
        throw withSummary(
          outcome.isExplained
            ? new AmbiguousRejection(refusals, graceMilliseconds.explained)
            : new AmbiguousRejection(refusals.slice(0, 1), graceMilliseconds.unexplained),
        );
      }
      const { reason } = outcome;
      for (let resends = 0; resends < resendsMax && outcome.kind === "ambiguous"; resends++) {
        outcome = await publish(this.#outlet, outcome.packet);
      }
      outcomes[index] = outcome.kind === "ambiguous" ? { kind: "rejected", reason: outcome.reason } : outcome;
      if (outcome !== accepted) continue;
      // It has overtaken newer messages.
      outcomes.fill(undefined, index + 1);
      throw withSummary(new Error(reason));
    }
  }

  /** Before MQTT 5.0, a broker can only disconnect when a packet exceeds its size limit. */
  async #rejectOversized(outcomes: (Outcome | undefined)[], signal: AbortSignal): Promise<void> {
    let largest: { readonly index: number; readonly packet: Outgoing; readonly bytes: number } | null = null;
    for (const [index, outcome] of outcomes.entries()) {
      if (outcome?.kind !== "sent") continue;
      const { packet } = outcome;
      const bytes = Buffer.byteLength(packet.topic) + packet.payload.length;
      if (largest === null || bytes > largest.bytes) largest = { index, packet, bytes };
    }
    if (largest === null || largest.bytes < suspectBytesMin) return;
    const { index, packet, bytes } = largest;
    const send = async (outlet: Outlet): Promise<void> => {
      await publish(outlet, packet);
      await outlet.link.ping();
    };
    if (!(await this.#options.runProbe((open) => exceedsSizeLimit({ bytes, send }, open, signal)))) return;
    outcomes[index] = { kind: "rejected", reason: `too large: the broker disconnects on a message of ${bytes} bytes` };
  }

  #prepare({ message, values }: Row): Outcome {
    const { bytes, propertiesStart, propertiesEnd } = message;
    const { target, skippedPublisher } = this.#options;
    const properties = countHop(decodeForwardedProperties(bytes, propertiesStart, propertiesEnd), target.max_hops);
    if (properties === null || localName(message.publisherId) === skippedPublisher) return { kind: "skipped" };
    const { topic } = values;
    if (typeof topic !== "string" || !isTopicName(topic)) {
      return { kind: "rejected", reason: `not a topic name: ${String(topic).slice(0, 200)}` };
    }
    const payload = values["payload"] === undefined ? message.payload : Buffer.from(payloadOf(values["payload"]));
    const { maximumPacketSize, retainAvailable = true } = this.#link.client.serverProperties ?? {};
    if (maximumPacketSize !== undefined) {
      const head = headBytesMax + Buffer.byteLength(topic) + encodeForwardedProperties(properties).length;
      // [MQTT-3.2.2-15] The broker would disconnect on every attempt.
      if (head + payload.length > maximumPacketSize) {
        return { kind: "rejected", reason: `larger than the ${maximumPacketSize} bytes that the broker accepts` };
      }
    }
    // [MQTT-3.2.2-14]
    const options: IClientPublishOptions = { qos: this.#qos, retain: message.retain && retainAvailable };
    if (this.#version === 5)
      options.properties = libraryProperties(properties, message.secondsLeft(systemClock.wallTime()));
    return { kind: "sent", packet: { topic, payload, options } };
  }
}

/** Resolves with the broker's response. Rejects if the failure is temporary. */
function publish(outlet: Outlet, packet: Outgoing): Promise<Outcome> {
  return new Promise((resolve, reject) => {
    outlet.publish(packet, (error, response) => {
      if (error === undefined || error === null) return resolve(accepted);
      const code = "code" in error ? Number(error.code) : 0;
      if (!(code >= 0x80)) return reject(new ConnectionLost({ cause: error }));
      const text = response?.cmd === "puback" || response?.cmd === "pubrec" ? response.properties?.reasonString : "";
      const isExplained = text !== undefined && text !== "";
      const reason = `the broker rejected the message with 0x${code.toString(16)}`;
      if (temporaryCodes.has(code) || storageOutage.test(text ?? ""))
        return reject(withSummary(error, `the broker cannot accept messages now (0x${code.toString(16)})`));
      return resolve(
        ambiguousCodes.has(code) ? { kind: "ambiguous", packet, reason, isExplained } : { kind: "rejected", reason },
      );
    });
  });
}

function isFinal(outcome: Outcome | undefined): boolean {
  return outcome !== undefined && outcome.kind !== "sent" && outcome.kind !== "ambiguous";
}

function refusalsOf(
  rows: readonly Row[],
  outcomes: readonly (Outcome | undefined)[],
  kind: "rejected" | "ambiguous" = "rejected",
): Refusal[] {
  const refusals: Refusal[] = [];
  for (const [index, outcome] of outcomes.entries()) {
    if (outcome?.kind === "skipped" && kind === "rejected") refusals.push(loopRefusal(rows[index] as Row));
    if (outcome?.kind !== kind) continue;
    // The reasons of this driver have their variable part, such as a topic, after a colon.
    const { reason } = outcome;
    refusals.push({ row: rows[index] as Row, reason, summary: reason.split(":", 1)[0] ?? "" });
  }
  return refusals;
}

function libraryProperties(
  properties: Readonly<Properties>,
  secondsLeft: number,
): NonNullable<IClientPublishOptions["properties"]> {
  const { payloadFormatIndicator, correlationData, contentType, responseTopic } = properties;
  return {
    userProperties: grouped(properties.userProperties ?? []),
    // [MQTT-3.3.2-6]
    ...(secondsLeft < 0 ? {} : { messageExpiryInterval: secondsLeft }),
    ...(payloadFormatIndicator === undefined ? {} : { payloadFormatIndicator: payloadFormatIndicator === 1 }),
    ...(correlationData === undefined ? {} : { correlationData: Buffer.from(correlationData) }),
    ...(contentType === undefined ? {} : { contentType }),
    ...(responseTopic === undefined ? {} : { responseTopic }),
  };
}

/** MQTT.js represents a repeated user property as an array. */
function grouped(properties: readonly (readonly [string, string])[]): Record<string, string | string[]> {
  const result: Record<string, string | string[]> = Object.create(null) as Record<string, string | string[]>;
  for (const [name, value] of properties) {
    const known = result[name];
    result[name] = known === undefined ? value : [...[known].flat(), value];
  }
  return result;
}
