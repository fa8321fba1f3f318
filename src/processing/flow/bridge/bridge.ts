// A bridge: one connection to another MQTT broker with an exact client identifier, shared by all flows of a connection
// file in both directions. It connects when it is created, and reconnects until it is closed.
import type { IClientOptions } from "mqtt";
import { type Timer, unpredictableRandom, within } from "../../../foundation/base/mod.ts";
import { backoffMilliseconds } from "../../../foundation/async/mod.ts";
import { ReasonCode } from "../../../foundation/protocol/mod.ts";
import { problemOf } from "../../sink/mod.ts";
import { withDeadline } from "../worker/with-deadline.ts";
import { type Dialed, Dialer } from "./dialer.ts";
import { Inbox, type InboxOptions } from "./inbox.ts";
import { ConnectionLost, type MqttLink, sessionOf, sessionOptions } from "./mqtt-link.ts";
import { type MqttSettings, publisherIdOf, stateTopicOf, urlsOf } from "./mqtt-settings.ts";
import type { OpenOutlet, Outlet } from "./outlet.ts";
import { PrimaryWatch } from "./primary-watch.ts";
import { type RecordStore, RemoteSubscriptions, type SourceFilter, type Subscriber } from "./remote-subscriptions.ts";
import { PacketIds, SharedWindow } from "./shared-window.ts";

/** What a bridge reports. */
export type BridgeEvent =
  | { readonly kind: "connected"; readonly address: string; readonly isPrivateRejected: boolean }
  /** The subscriptions are up to date, except for the flows in `errors`. */
  | { readonly kind: "subscribed"; readonly flows: ReadonlySet<string>; readonly errors: ReadonlyMap<string, string> }
  /** It is time to send the local retained messages. */
  | { readonly kind: "ready" }
  | {
      readonly kind: "failed";
      readonly state: "retrying" | "paused";
      readonly error: string;
      readonly nextTryMilliseconds: number;
    }
  /** The connection state for the local topic. */
  | { readonly kind: "state"; readonly topic: string; readonly isConnected: boolean }
  /** The remote broker rejected the connection state. */
  | { readonly kind: "stateRejected" };

/** Settings and dependencies of a {@link Bridge}. */
export interface BridgeOptions extends Pick<InboxOptions, "store" | "clock"> {
  readonly name: string;
  /** Returns the settings with the current secrets. Called for each connect. */
  readonly settings: () => MqttSettings;
  readonly filters: readonly SourceFilter[];
  readonly record: RecordStore;
  readonly onEvent: (event: BridgeEvent) => void;
  /** Resolves when the client identifier is no longer used by an earlier bridge or by a connection test. */
  readonly after: Promise<unknown>;
}

/** An established connection. */
interface Connection extends Dialed {
  readonly settings: MqttSettings;
  readonly window: SharedWindow;
}

const backoffRange = [250, 5000] as const;

/** Retry interval for configuration errors. More frequent attempts could make a broker lock the account. */
const setupRetryMilliseconds = 60_000;

/** Only a connection that lasts this long resets the backoff, or two clients with one identifier would spin. */
const stableMilliseconds = 10_000;

/** Retry intervals for rejected subscriptions. */
const rejectedRange = [5000, 60_000] as const;

/** Intervals of the checks of the primary address. They grow while it rejects the bridge, or disconnects it soon. */
const primaryRange = [5000, 300_000] as const;

/** Time for a SUBACK or an UNSUBACK. */
const responseMilliseconds = 20_000;

/** Time for each step of an orderly disconnect. */
const closeMilliseconds = 500;

/** Time for the writes that are in progress on a fallback address when the bridge leaves it. */
const drainMilliseconds = 5000;

/** Unacknowledged messages that an MQTT 5.0 broker may send. */
const receiveMaximum = 1000;

/** The connection that all flows of one connection file share. */
export class Bridge {
  /** The publisher of the local messages that this bridge has received. */
  readonly publisherId: string;
  readonly #options: BridgeOptions;
  readonly #closing = new AbortController();
  readonly #random = unpredictableRandom();
  readonly #dialer: Dialer;
  readonly #inbox: Inbox;
  readonly #subscriptions: RemoteSubscriptions;
  readonly #stopped: Promise<void>;
  #filters: readonly SourceFilter[];
  /** Null until the subscriptions of a new connection are up to date. */
  #connection: Connection | null = null;
  /** Callers that wait for the outcome of the next attempt. */
  readonly #waiting = new Set<PromiseWithResolvers<Connection>>();
  /** Ends the backoff, or makes an open connection update its subscriptions. */
  #wake: () => void = () => {};
  #isOutdated = false;
  /** Calls of {@link Bridge.tryNow} without a connection. An attempt that began earlier may have used older secrets. */
  #retryRequests = 0;
  /** The last pending probe; null if there is none. */
  #probing: Promise<unknown> | null = null;
  /** True if a probe has caused the last disconnect. */
  #wasProbed = false;
  /** Rejected logins at the primary address and returns to it, since the last stable connection there. */
  #returns = 0;
  /** Consecutive updates of the subscriptions with a rejected filter. */
  #rejections = 0;

  constructor(options: BridgeOptions) {
    const { name, clock, store, record, filters, after } = options;
    this.publisherId = publisherIdOf(name);
    this.#options = options;
    this.#filters = filters;
    this.#dialer = new Dialer(clock);
    this.#subscriptions = new RemoteSubscriptions(record);
    const overlapAt = (topic: string): boolean => this.#subscriptions.overlapAt(topic);
    this.#inbox = new Inbox({ publisherId: this.publisherId, clock, store, overlapAt });
    this.#stopped = after.then(() => this.#run());
  }

  /** Replaces the filters of all source flows. */
  subscribe(filters: readonly SourceFilter[]): void {
    this.#filters = filters;
    this.#isOutdated = true;
    this.#wake();
  }

  /** Skips the backoff of the connection and of rejected subscriptions. */
  tryNow(): void {
    if (this.#connection === null) this.#retryRequests++;
    this.#subscriptions.retryRejected();
    this.subscribe(this.#filters);
  }

  /** Returns an outlet of the connection. If there is no connection, rejects as the next attempt does. */
  async open(signal: AbortSignal): Promise<Outlet> {
    for (;;) {
      const { window } = await this.#connected(signal);
      if (this.#probing === null) return window.open();
      await this.#probing;
    }
  }

  /**
   * Runs a probe that may make the broker disconnect. It uses the bridge's own connection, because a second connection
   * would take over the session. Other flows wait, so that their messages cannot cause the disconnect.
   * @param probe returns true if it has made the broker disconnect
   */
  probe(probe: (open: OpenOutlet) => Promise<boolean>): Promise<boolean> {
    const run = async (): Promise<boolean> => {
      const hasDisconnected = await probe(async (signal) => (await this.#connected(signal)).window.open());
      this.#wasProbed ||= hasDisconnected;
      return hasDisconnected;
    };
    const result = (this.#probing ?? Promise.resolve()).then(run);
    const end = (): void => {
      if (this.#probing === probing) this.#probing = null;
    };
    const probing = result.then(end, end);
    this.#probing = probing;
    return result;
  }

  /** Resolves if the broker responds on the bridge's connection. */
  async test(signal: AbortSignal): Promise<void> {
    const { link } = await this.#connected(signal);
    await link.whileOpen(signal, () => link.ping());
  }

  /** Disconnects. The remote session stays. */
  close(): Promise<void> {
    this.#closing.abort(new ConnectionLost({}, "the bridge was closed"));
    this.#settle((waiting) => waiting.reject(this.#closing.signal.reason));
    this.#inbox.close();
    this.#wake();
    return this.#stopped;
  }

  async #connected(signal: AbortSignal): Promise<Connection> {
    signal.throwIfAborted();
    this.#closing.signal.throwIfAborted();
    if (this.#connection?.link.isUsable === true) return this.#connection;
    const waiting = Promise.withResolvers<Connection>();
    const onAbort = (): void => waiting.reject(signal.reason);
    signal.addEventListener("abort", onAbort);
    this.#waiting.add(waiting);
    // The caller has its own backoff.
    this.#wake();
    try {
      return await waiting.promise;
    } finally {
      signal.removeEventListener("abort", onAbort);
      this.#waiting.delete(waiting);
    }
  }

  #settle(settle: (waiting: PromiseWithResolvers<Connection>) => void): void {
    for (const waiting of this.#waiting) settle(waiting);
    this.#waiting.clear();
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  async #run(): Promise<void> {
    const { clock, onEvent } = this.#options;
    let failures = 0;
    while (!this.#isClosed) {
      let since = Infinity;
      const retryRequests = this.#retryRequests;
      try {
        const connection = await this.#connect("dial");
        since = clock.now();
        const primary = await this.#serve(connection, null);
        if (primary !== null) await this.#serve(primary, connection);
      } catch (error) {
        if (this.#closing.signal.aborted) return;
        // A caller that has noticed the loss of an established connection waits for the next attempt.
        if (this.#connection === null) this.#settle((waiting) => waiting.reject(error));
        if (clock.now() - since >= stableMilliseconds) failures = 0;
        const { text, isPermanent } = problemOf(error);
        const backoff = backoffMilliseconds(failures++, backoffRange, this.#random);
        const delay = isPermanent ? setupRetryMilliseconds : backoff;
        onEvent({
          kind: "failed",
          state: isPermanent ? "paused" : "retrying",
          error: text,
          nextTryMilliseconds: delay,
        });
        if (this.#waiting.size === 0 && this.#retryRequests === retryRequests) await this.#sleep(delay);
      }
      this.#connection = null;
    }
  }

  /** Resolves after the delay, or when {@link Bridge.#wake} is called. */
  async #sleep(milliseconds: number | null): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#wake = resolve;
    const timer = milliseconds === null ? null : this.#options.clock.after(milliseconds, resolve);
    await promise;
    timer?.cancel();
  }

  async #connect(method: "dial" | "dialPrimary"): Promise<Connection> {
    const settings = this.#options.settings();
    const { remote_client_id: id, notifications, version } = settings;
    const clientId = id ?? "";
    const topic = stateTopicOf(settings);
    if (method === "dial") this.#reportState(settings, { isConnected: false });
    const session = sessionOptions(settings);
    const options: IClientOptions = {
      ...session,
      ...(version === 5 ? { properties: { ...session.properties, receiveMaximum } } : {}),
      ...(hasWill(settings) ? { will: { topic, payload: Buffer.from("0"), qos: 1, retain: true } } : {}),
    };
    let ids = new PacketIds();
    const dialed = await this.#dialer[method]({
      settings,
      signal: this.#closing.signal,
      onUnanswered: () => this.#subscriptions.distrust(),
      attempt: (url) => ({
        options: { ...options, clientId, messageIdProvider: (ids = new PacketIds()) },
        // The remote copy of the state must not overwrite the local state.
        prepare: (client) =>
          this.#inbox.attach({ client, session: sessionOf(url, clientId), ignoredTopic: notifications ? topic : null }),
      }),
    });
    return { ...dialed, settings, window: new SharedWindow(dialed.link, ids, settings, this.#options.clock) };
  }

  /**
   * Uses a connection until the bridge is closed, or until it has a connection to its primary address. Rejects when the
   * connection is lost.
   * @param fallback the previous connection, which stays in use until this connection has its subscriptions
   * @returns the connection to the primary address, or null if the bridge is closed
   */
  async #serve(connection: Connection, fallback: Connection | null): Promise<Connection | null> {
    const { link, settings, isFallback } = connection;
    const { clock } = this.#options;
    const since = clock.now();
    const serving = new AbortController();
    void link.lost.then(() => serving.signal.aborted || this.#wake());
    const stop = (): void => {
      if (serving.signal.aborted) return;
      serving.abort(this.#closing.signal.reason);
      this.#wake();
    };
    this.#closing.signal.addEventListener("abort", stop);
    if (this.#isClosed) stop();
    const watch = isFallback ? this.#watchPrimary(stop) : null;
    let failure: { readonly error: unknown } | null = null;
    try {
      await this.#keepSubscribed(connection, fallback, serving.signal);
    } catch (error) {
      if (!serving.signal.aborted) failure = { error: link.isOpen ? error : await link.lost };
    }
    serving.abort();
    this.#closing.signal.removeEventListener("abort", stop);
    const primary = (await watch?.stop()) ?? null;
    if (primary !== null) return primary;
    if (!isFallback && clock.now() - since >= stableMilliseconds) this.#returns = 0;
    this.#reportState(settings, { isConnected: false });
    if (fallback !== null) await this.#leave(fallback);
    await this.#disconnect(connection);
    if (failure !== null) throw failure.error;
    return null;
  }

  /** Keeps the subscriptions of a connection up to date until `signal` aborts. Rejects when the connection is lost. */
  async #keepSubscribed(connection: Connection, fallback: Connection | null, signal: AbortSignal): Promise<void> {
    const { link, address, settings, isPrivate } = connection;
    const { clock, onEvent } = this.#options;
    let retry: Timer | null = null;
    try {
      this.#subscriptions.begin(link);
      onEvent({ kind: "connected", address, isPrivateRejected: !isPrivate && settings.try_private !== false });
      this.#isOutdated = true;
      while (!signal.aborted && link.isOpen) {
        if (!this.#takeOutdated()) {
          await this.#sleep(null);
          continue;
        }
        const filters = this.#filters;
        this.#inbox.forgetCopies();
        const errors = await this.#subscriptions.update(this.#subscriberOf(connection, signal), filters);
        onEvent({ kind: "subscribed", flows: new Set(filters.map(({ flow }) => flow)), errors });
        retry?.cancel();
        if (errors.size === 0) this.#rejections = 0;
        else retry = clock.after(backoffMilliseconds(this.#rejections++, rejectedRange), () => this.tryNow());
        if (this.#connection === connection) continue;
        if (fallback !== null) await this.#leave(fallback);
        void this.#announce(connection);
      }
      if (!signal.aborted) throw await link.lost;
    } finally {
      retry?.cancel();
    }
  }

  #takeOutdated(): boolean {
    const isOutdated = this.#isOutdated;
    this.#isOutdated = false;
    return isOutdated;
  }

  #subscriberOf({ link, settings, isPrivate }: Connection, closing: AbortSignal): Subscriber {
    const deadline = { clock: this.#options.clock, milliseconds: responseMilliseconds, closing };
    return {
      link,
      version: settings.version,
      sessions: urlsOf(settings).map((url) => sessionOf(url, settings.remote_client_id ?? "")),
      isPrivate,
      hasIdentifiers: true,
      request: (send) => withDeadline((signal) => link.whileOpen(signal, send), deadline),
      stored: () => this.#inbox.stored(),
    };
  }

  /** Opens the connection to the flows, and publishes its state. */
  async #announce(connection: Connection): Promise<void> {
    const { link, settings, window } = connection;
    const { onEvent } = this.#options;
    this.#connection = connection;
    this.#settle((waiting) => waiting.resolve(connection));
    this.#reportState(settings, { isConnected: true });
    if (hasWill(settings)) {
      const state = { topic: stateTopicOf(settings), payload: Buffer.from("1") };
      window.open().publish({ ...state, qos: 1, retain: true, properties: {} }, (response) => {
        if (response !== "lost" && response.code >= ReasonCode.unspecifiedError) onEvent({ kind: "stateRejected" });
      });
    }
    while (this.#probing !== null) await this.#probing;
    if (!link.isOpen) return;
    // A retained message that is too large would otherwise be sent again after each disconnect that it causes.
    if (!this.#wasProbed) onEvent({ kind: "ready" });
    this.#wasProbed = false;
  }

  #reportState(settings: MqttSettings, { isConnected }: { readonly isConnected: boolean }): void {
    if (settings.notifications) this.#options.onEvent({ kind: "state", topic: stateTopicOf(settings), isConnected });
  }

  #watchPrimary(onConnected: () => void): PrimaryWatch<Connection> {
    return new PrimaryWatch({
      clock: this.#options.clock,
      delayMilliseconds: () => backoffMilliseconds(this.#returns, primaryRange),
      isSilent: (signal) => this.#dialer.isPrimarySilent(this.#options.settings(), signal),
      connect: () => this.#connect("dialPrimary"),
      onFailure: (error) => {
        if (problemOf(error).isPermanent) this.#returns++;
      },
      onConnected: () => {
        this.#returns++;
        onConnected();
      },
    });
  }

  /** Lets the current writes finish, so that they are neither repeated nor overtaken on the next connection. */
  async #leave(connection: Connection): Promise<void> {
    const { link } = connection;
    if (link.isOpen) await this.#briefly(link, link.retire(), this.#isClosed ? closeMilliseconds : drainMilliseconds);
    await this.#disconnect(connection);
  }

  /** Sends the pending acknowledgements first, because the broker would otherwise redeliver stored messages. */
  async #disconnect({ link, settings }: Connection): Promise<void> {
    if (link.isOpen) {
      await this.#briefly(link, this.#inbox.flushed());
      // Without a DISCONNECT, the broker publishes the will.
      if (!hasWill(settings)) link.client.stream.write(Buffer.of(0xe0, 0));
      link.client.stream.end();
      await this.#briefly(link, link.lost);
    }
    link.close();
  }

  async #briefly(link: MqttLink, work: Promise<unknown>, milliseconds = closeMilliseconds): Promise<void> {
    await within(this.#options.clock, milliseconds, Promise.race([work, link.lost]));
  }
}

function hasWill({ notifications, notifications_local_only: isLocalOnly }: MqttSettings): boolean {
  return notifications && !isLocalOnly;
}
