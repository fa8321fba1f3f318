// Chooses the address of a bridge's next connection, and finds out whether that broker accepts the bridge bit.
import type { Clock } from "../../../foundation/base/mod.ts";
import { SetupError } from "../driver.ts";
import { problemOf } from "../../sink/mod.ts";
import { DeadlineExceeded, withDeadline } from "../worker/with-deadline.ts";
import { addressOf, type LinkRequest, type MqttLink, NoConnack, openLink } from "./mqtt-link.ts";
import { type MqttSettings, urlsOf } from "./mqtt-settings.ts";

/** An established connection, and how it was made. */
export interface Dialed {
  readonly link: MqttLink;
  readonly address: string;
  /** True if the bridge should return to its primary address. */
  readonly isFallback: boolean;
  /** True if the broker is asked not to send the bridge's own messages back. */
  readonly isPrivate: boolean;
}

/** A request for a connection to any address. */
export interface DialRequest extends Pick<LinkRequest, "settings" | "signal"> {
  /** Called for each attempt. */
  readonly attempt: (url: string) => Pick<LinkRequest, "options" | "prepare">;
  /** Called if the broker may have accepted a CONNECT whose CONNACK did not arrive. */
  readonly onUnanswered: () => void;
}

/** Time for one address, including the TLS handshake and the CONNACK. */
const connectMilliseconds = 10_000;

/** Brokers may reject the bridge bit by closing the connection. A single close could also be an outage. */
const bridgeBitAttempts = 2;

/** Opens the successive connections of a bridge. */
export class Dialer {
  readonly #clock: Clock;
  /** Where the next round begins. Always 0 without `round_robin`. */
  #first = 0;
  /** Addresses that have rejected the bridge bit. */
  readonly #plain = new Set<string>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Tries each address once. Rejects with a configuration error only if every address has one. */
  async dial(request: DialRequest): Promise<Dialed> {
    const { round_robin: isRoundRobin } = request.settings;
    const urls = urlsOf(request.settings);
    const errors: unknown[] = [];
    for (let tried = 0; tried < urls.length; tried++) {
      const index = (this.#first + tried) % urls.length;
      const url = urls[index] as string;
      try {
        const opened = await this.#dialOne(url, request);
        if (isRoundRobin) this.#first = index + 1;
        return { ...opened, address: addressOf(url), isFallback: !isRoundRobin && index > 0 };
      } catch (error) {
        request.signal.throwIfAborted();
        if (error instanceof NoConnack) request.onUnanswered();
        errors.push(error);
      }
    }
    throw errors.find((error) => !problemOf(error).isPermanent) ?? errors[0];
  }

  /** Tries only the primary address. */
  async dialPrimary(request: DialRequest): Promise<Dialed> {
    const url = urlsOf(request.settings)[0] ?? "";
    try {
      return { ...(await this.#dialOne(url, request)), address: addressOf(url), isFallback: false };
    } catch (error) {
      if (error instanceof NoConnack) request.onUnanswered();
      throw error;
    }
  }

  /**
   * True if the primary address accepts a connection, but does not react to a CONNECT in time. The bridge's own CONNECT
   * is not safe there: if both addresses lead to one cluster, a node that processes it late takes over the session.
   */
  async isPrimarySilent(settings: MqttSettings, signal: AbortSignal): Promise<boolean> {
    const error = await this.#probe({ settings, signal, url: urlsOf(settings)[0] ?? "" });
    return (error instanceof NoConnack ? error.cause : error) instanceof DeadlineExceeded;
  }

  /**
   * Sends a CONNECT that affects no session and needs no credentials, and returns its error or null. [MQTT-3.1.3-8]
   * Every broker rejects an empty client identifier without a clean session.
   */
  async #probe(request: Pick<LinkRequest, "settings" | "signal" | "url" | "hasBridgeBit">): Promise<unknown> {
    const url = Object.assign(new URL(request.url), { username: "", password: "" }).href;
    const attempt: DialRequest["attempt"] = () => ({
      options: { clientId: "unused", clean: false },
      // The library's encoder accepts that combination only if the identifier is a buffer.
      prepare: (client) => client.once("packetsend", (packet) => Object.assign(packet, { clientId: Buffer.alloc(0) })),
    });
    try {
      const anonymous = { ...request.settings, user: null, version: 4 } as const;
      (await this.#open({ ...request, settings: anonymous, url, attempt })).close();
      return null;
    } catch (error) {
      return error;
    }
  }

  async #dialOne(url: string, request: DialRequest): Promise<Pick<Dialed, "link" | "isPrivate">> {
    const { version, try_private: tryPrivate } = request.settings;
    const address = addressOf(url);
    if (version === 5 || tryPrivate === false || this.#plain.has(address)) {
      return { link: await this.#open({ ...request, url }), isPrivate: version === 5 && tryPrivate !== false };
    }
    let unanswered: NoConnack | null = null;
    for (let attempts = 0; attempts < bridgeBitAttempts; attempts++) {
      try {
        const link = await this.#open({ ...request, url, hasBridgeBit: true });
        if (unanswered !== null) request.onUnanswered();
        return { link, isPrivate: true };
      } catch (error) {
        if (error instanceof NoConnack && !(error.cause instanceof DeadlineExceeded)) unanswered = error;
        else if (isUnsupportedVersion(error)) break;
        else throw error;
      }
    }
    if (unanswered !== null) {
      // A broker that responds to a probe with the bit has closed the connections because of an outage.
      const error = await this.#probe({ ...request, url, hasBridgeBit: true });
      if (error instanceof SetupError && !isUnsupportedVersion(error)) throw unanswered;
    }
    const link = await this.#open({ ...request, url });
    this.#plain.add(address);
    return { link, isPrivate: false };
  }

  /** `signal` only ends the attempt. The caller closes an established connection. */
  async #open(
    request: Omit<DialRequest, "onUnanswered"> & Pick<LinkRequest, "url" | "hasBridgeBit">,
  ): Promise<MqttLink> {
    request.signal.throwIfAborted();
    const attempt: { opening?: Promise<MqttLink> } = {};
    const open = (signal: AbortSignal): Promise<MqttLink> =>
      (attempt.opening = openLink({ ...request, ...request.attempt(request.url), signal }));
    try {
      const deadline = { clock: this.#clock, milliseconds: connectMilliseconds, closing: request.signal };
      return await withDeadline(open, deadline);
    } catch (error) {
      if (!(error instanceof DeadlineExceeded)) throw error;
      const outcome = await attempt.opening?.catch((reason: unknown) => reason);
      throw outcome instanceof NoConnack ? new NoConnack(error.message, { cause: error }) : error;
    }
  }
}

/** MQTT 3.1.1 section 3.2.2.3: return code 1. Brokers that also speak MQTT 5.0 may send its code instead. */
function isUnsupportedVersion(error: unknown): boolean {
  const cause = error instanceof SetupError ? error.cause : null;
  return cause instanceof Error && "code" in cause && (cause.code === 1 || cause.code === 0x84);
}
