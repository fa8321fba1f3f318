// Publishes the rows of a flow to another MQTT broker, and decides which of them count as written.
import { assert, systemClock, withSummary } from "../../../foundation/base/mod.ts";
import { decodeForwardedProperties, transientForwardedProperties } from "../../../foundation/codec/mod.ts";
import { isTopicName, localName, type Qos, ReasonCode } from "../../../foundation/protocol/mod.ts";
import { payloadOf } from "../../rules/mod.ts";
import type { Outgoing, Response } from "../bridge/link-publisher.ts";
import { ConnectionLost, type MqttLink } from "../bridge/mqtt-link.ts";
import { inflightMaxOf, type Outlet, type RunProbe } from "../bridge/outlet.ts";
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
  | { readonly kind: "ambiguous"; readonly reason: string; readonly isExplained: boolean };

/** The progress of the rows of one write. */
interface Sending {
  readonly rows: readonly Row[];
  readonly outcomes: (Outcome | undefined)[];
  /** The index of the first row that has not been published. */
  next: number;
  inflight: number;
  /** Resolves when each row has its response. It may never settle if the connection closes. */
  readonly done: PromiseWithResolvers<void>;
}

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
  /** The batches that were sent ahead of their writes, oldest first. */
  readonly #ahead: Sending[] = [];
  /** The batches with rows that wait for the in-flight limit, oldest first. */
  readonly #waiting: Sending[] = [];
  #inflight = 0;
  /** Why the driver sends nothing further; null while it does. */
  #failure: Error | null = null;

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

  sendAhead(rows: readonly Row[]): boolean {
    if (this.#failure !== null || !this.#link.isUsable) return false;
    this.#ahead.push(this.#send(rows));
    return true;
  }

  async write(rows: readonly Row[], signal: AbortSignal): Promise<readonly Refusal[]> {
    const sending = this.#ahead.shift() ?? this.#send(rows);
    assert(sending.rows === rows, "batches are written in the order in which they were sent ahead");
    const { outcomes, done } = sending;
    try {
      // The connection may have closed after the last response.
      if (!outcomes.every(isFinal))
        await this.#link.whileOpen(signal, async () => {
          await done.promise;
          await this.#settleAmbiguous(rows, outcomes);
        });
      return refusalsOf(rows, outcomes);
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      this.#stop(error);
      this.#ahead.length = 0;
      // Responses may still arrive while the broker is probed.
      const known = [...outcomes];
      if (error instanceof ConnectionLost && this.#version < 5) await this.#rejectOversized(known, signal);
      // Everything after the first missing message is sent again, so that the newest message arrives last.
      const missing = known.findIndex((outcome) => !isFinal(outcome));
      const refusals = refusalsOf(rows, known);
      const written = [...(missing < 0 ? rows : rows.slice(0, missing)), ...refusals.map(({ row }) => row)];
      throw new PartlyWritten(error, new Set(written), refusals);
    }
  }

  get isLost(): boolean {
    return this.#ahead.length === 0 && (this.#failure !== null || !this.#link.isUsable);
  }

  close(): void {
    this.#stop(new ConnectionLost());
    this.#outlet.close();
  }

  /** Queues rows after all earlier rows. */
  #send(rows: readonly Row[]): Sending {
    const outcomes = Array.from(rows, (): Outcome | undefined => undefined);
    const sending: Sending = { rows, outcomes, next: 0, inflight: 0, done: Promise.withResolvers() };
    this.#link.track(sending.done.promise);
    this.#waiting.push(sending);
    if (this.#failure === null) this.#publishWaiting();
    else this.#stop(this.#failure);
    return sending;
  }

  /** Publishes the waiting rows in order, within the in-flight limit. */
  #publishWaiting(): void {
    for (let sending = this.#waiting[0]; sending !== undefined; sending = this.#waiting[0]) {
      while (sending.next < sending.rows.length) {
        if (this.#inflight >= this.#inflightMax) return;
        try {
          this.#publishNext(sending);
        } catch (error) {
          const refusal = refusalIn(error);
          if (refusal === null) return this.#stop(error as Error);
          sending.outcomes[sending.next - 1] = { kind: "rejected", reason: refusal.message };
        }
      }
      this.#waiting.shift();
      if (sending.inflight === 0) void this.#finish(sending);
    }
  }

  #publishNext(sending: Sending): void {
    const index = sending.next++;
    const prepared = this.#prepare(sending.rows[index] as Row);
    sending.outcomes[index] = prepared;
    if (prepared.kind !== "sent") return;
    this.#outlet.publish(prepared.packet, (response) => {
      const outcome = outcomeOf(response);
      if (outcome instanceof Error) {
        sending.done.reject(outcome);
        return this.#stop(outcome);
      }
      if (this.#qos > 0) sending.outcomes[index] = outcome;
      this.#inflight--;
      if (--sending.inflight === 0 && sending !== this.#waiting[0]) void this.#finish(sending);
      this.#publishWaiting();
    });
    this.#inflight++;
    sending.inflight++;
  }

  async #finish({ outcomes, next, done }: Sending): Promise<void> {
    if (next < outcomes.length) return;
    if (this.#qos === 0) {
      // QoS 0 has no acknowledgement, but a PINGRESP shows that the broker has read everything before the PINGREQ.
      await this.#link.ping();
      for (const [index, outcome] of outcomes.entries()) if (outcome?.kind === "sent") outcomes[index] = accepted;
    }
    done.resolve();
  }

  /** Sends nothing further, because it would overtake a message that must be sent again. */
  #stop(error: Error): void {
    this.#failure ??= error;
    for (const { done } of this.#waiting.splice(0)) done.reject(error);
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
        const resending = this.#send(rows.slice(index, index + 1));
        await resending.done.promise;
        outcome = resending.outcomes[0] as Outcome;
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
      const outcome = outcomeOf(await new Promise<Response>((resolve) => outlet.publish(packet, resolve)));
      if (outcome instanceof Error) throw outcome;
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
      const head = headBytesMax + Buffer.byteLength(topic) + transientForwardedProperties(properties).length;
      // [MQTT-3.2.2-15] The broker would disconnect on every attempt.
      if (head + payload.length > maximumPacketSize) {
        return { kind: "rejected", reason: `larger than the ${maximumPacketSize} bytes that the broker accepts` };
      }
    }
    // [MQTT-3.3.2-6]
    if (message.messageExpiryInterval >= 0)
      properties.messageExpiryInterval = message.secondsLeft(systemClock.wallTime());
    // [MQTT-3.2.2-14]
    const retain = message.retain && retainAvailable;
    return { kind: "sent", packet: { topic, payload, qos: this.#qos, retain, properties } };
  }
}

/** Returns an error if the failure is temporary. */
function outcomeOf(response: Response): Outcome | Error {
  if (response === "lost") return new ConnectionLost();
  const { code, reasonString } = response;
  if (code < ReasonCode.unspecifiedError) return accepted;
  if (temporaryCodes.has(code) || storageOutage.test(reasonString))
    return withSummary(new Error(`the broker cannot accept messages now (0x${code.toString(16)})`));
  const reason = `the broker rejected the message with 0x${code.toString(16)}`;
  return ambiguousCodes.has(code)
    ? { kind: "ambiguous", reason, isExplained: reasonString !== "" }
    : { kind: "rejected", reason };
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
