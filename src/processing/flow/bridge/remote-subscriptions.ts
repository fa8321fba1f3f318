// Keeps the subscriptions of a remote session equal to the filters of its flows. MQTT cannot list subscriptions, and
// before 5.0 each SUBSCRIBE repeats the retained messages, so a durable record says what the session has.
import { crc32 } from "node:zlib";
import type { MqttLink } from "./mqtt-link.ts";
import { filterContains, isQueue, remoteFilterMatches } from "./remote-filters.ts";

/** A filter in the `source.topics` of a flow. */
export interface SourceFilter {
  readonly flow: string;
  readonly filter: string;
  readonly qos: 0 | 1;
}

/** A flow's filter in a {@link SessionRecord}. */
export interface RecordedFilter extends SourceFilter {
  /** True once the flow has received the retained messages of the filter. */
  hasRetained: boolean;
}

/** A subscription that a remote session may have. */
export interface RecordedSubscription {
  /** See `MqttLink.session`. */
  readonly session: string;
  readonly filter: string;
  /** The options that the subscription is known to have. Null if it is not known to exist. */
  options: string | null;
}

/** The durable record of a remote session. It is empty for a session that an older release created. */
export interface SessionRecord {
  readonly filters: readonly RecordedFilter[];
  readonly subscriptions: readonly RecordedSubscription[];
}

/** Where a {@link SessionRecord} comes from and goes to. */
export interface RecordStore {
  readonly initial: SessionRecord;
  readonly save: (record: SessionRecord) => void;
}

/** The record of an unknown session. */
export const emptyRecord: SessionRecord = { filters: [], subscriptions: [] };

/** The connection on which {@link RemoteSubscriptions} works. */
export interface Subscriber {
  readonly link: MqttLink;
  readonly version: 3 | 4 | 5;
  /** The sessions at all configured addresses. */
  readonly sessions: readonly string[];
  /** True if the broker is asked not to send this client's messages back. */
  readonly isPrivate: boolean;
  /** True to use Subscription Identifiers if the broker supports them. */
  readonly hasIdentifiers: boolean;
  /** Waits for a response. Rejects if the connection is lost. */
  readonly request: <Result>(send: () => Promise<Result>) => Promise<Result>;
  /** Resolves when the messages received so far are stored. */
  readonly stored: () => Promise<void>;
}

/** A subscription, and the filters that it serves. */
interface Planned {
  readonly filter: string;
  readonly qos: 0 | 1;
  readonly serves: readonly RecordedFilter[];
}

/** Some brokers reject a filter by disconnecting. This many disconnects in a row count as a rejection. */
const disconnectsMax = 2;

/** The subscriptions of one remote session, across its connections. */
export class RemoteSubscriptions {
  readonly #save: RecordStore["save"];
  #filters: readonly RecordedFilter[];
  #subscriptions: readonly RecordedSubscription[];
  /** What was requested on the current connection, even if it is not confirmed in the record yet. */
  #sent = { options: new Map<string, string>(), filters: new Set<RecordedFilter>() };
  /** Filters that were unsubscribed on the current connection. The broker may still have messages queued for them. */
  readonly #removed = new Set<string>();
  /** Reasons by rejected filter. */
  readonly #rejected = new Map<string, string>();
  /** Consecutive disconnects during a request, by filter. */
  readonly #disconnects = new Map<string, number>();

  constructor({ initial, save }: RecordStore) {
    ({ filters: this.#filters, subscriptions: this.#subscriptions } = structuredClone(initial));
    this.#save = save;
  }

  /** Call when the session may have been replaced by an empty one, which the next CONNACK would report as present. */
  distrust(): void {
    if (this.#subscriptions.every(({ options }) => options === null)) return;
    for (const subscription of this.#subscriptions) subscription.options = null;
    this.#record();
  }

  /** Call for each new connection. */
  begin({ session, isSessionPresent }: MqttLink): void {
    this.#sent = { options: new Map(), filters: new Set() };
    this.#removed.clear();
    // Another address may lead to the same session, so changes here make the record of that address unreliable.
    for (const one of this.#subscriptions) if (!isSessionPresent || one.session !== session) one.options = null;
    if (!isSessionPresent) for (const filter of this.#filters) filter.hasRetained = false;
    this.#record();
  }

  /** Lets the next update try the rejected filters again. */
  retryRejected(): void {
    this.#rejected.clear();
  }

  /** True if more than one subscription matches the topic. */
  overlapAt(topic: string): boolean {
    if (this.#subscriptions.length + this.#removed.size < 2) return false;
    const filters = [...this.#subscriptions.map(({ filter }) => filter), ...this.#removed];
    return filters.filter((filter) => remoteFilterMatches(filter, topic)).length > 1;
  }

  /**
   * Subscribes to new filters, then unsubscribes from removed ones. Calls must not overlap.
   * @returns an error by flow name, for each flow with a rejected filter
   */
  async update(subscriber: Subscriber, wanted: readonly SourceFilter[]): Promise<ReadonlyMap<string, string>> {
    this.#filters = wanted.map(({ flow, filter, qos }) => {
      const known = this.#filters.find((one) => one.flow === flow && one.filter === filter);
      return known?.qos === qos ? known : { flow, filter, qos, hasRetained: known?.hasRetained ?? false };
    });
    this.#record();
    // A rejection changes the plan, because the filters within the rejected one then need their own subscriptions.
    for (let rejections = -1; rejections !== this.#rejected.size;) {
      rejections = this.#rejected.size;
      for (const planned of this.#plan()) await this.#subscribe(subscriber, planned);
    }
    const plan = this.#plan();
    const errors = new Map<string, string>();
    const kept = new Set(plan.map(({ filter }) => filter));
    for (const one of this.#filters) {
      if (plan.some(({ serves }) => serves.includes(one))) continue;
      kept.add(one.filter);
      errors.set(one.flow, `the broker rejected the subscription to ${one.filter} (${this.#rejected.get(one.filter)})`);
    }
    for (const filter of new Set(this.#subscriptions.map((one) => one.filter))) {
      if (!kept.has(filter)) await this.#unsubscribe(subscriber, filter);
    }
    return errors;
  }

  /** Leaves out filters that another filter contains, because some brokers send one copy per subscription. */
  #plan(): readonly Planned[] {
    const usable = [...new Set(this.#filters.map(({ filter }) => filter))].filter((one) => !this.#rejected.has(one));
    const widest = usable.filter((filter) => !usable.some((wide) => wide !== filter && filterContains(wide, filter)));
    return widest.map((filter) => {
      const serves = this.#filters.filter((one) => filterContains(filter, one.filter));
      return { filter, qos: serves.some(({ qos }) => qos === 1) ? 1 : 0, serves };
    });
  }

  async #subscribe(subscriber: Subscriber, { filter, qos, serves }: Planned): Promise<void> {
    const { link, version, isPrivate, hasIdentifiers } = subscriber;
    const { client, session } = link;
    const sent = this.#sent;
    const options = `version ${version}, QoS ${qos}${isPrivate ? ", private" : ""}`;
    const known = this.#subscriptions.find((one) => one.session === session && one.filter === filter);
    const needsRetained = serves.some((one) => !one.hasRetained && !sent.filters.has(one));
    // MQTT 5.0 can subscribe without repeating retained messages, so it does not have to trust the record.
    const current = sent.options.get(filter) ?? (version === 5 ? null : known?.options);
    if (current === options && !needsRetained) return;
    const subscription = known ?? { session, filter, options: null };
    subscription.options = null;
    if (known === undefined) this.#subscriptions = [...this.#subscriptions, subscription];
    this.#record();
    const isIdentified = hasIdentifiers && client.serverProperties?.subscriptionIdentifiersAvailable !== false;
    const version5 = {
      // [MQTT-3.8.3-4] A shared subscription cannot have No Local.
      nl: isPrivate && !isQueue(filter),
      // [MQTT-3.3.1-13] Later messages keep their retain flag.
      rap: true,
      // [MQTT-3.3.1-10] Retained messages may have changed here by the time of a reconnect, so they are requested once.
      rh: needsRetained && known !== undefined ? 0 : 1,
      // The identifier stays the same across restarts, because queued messages carry it.
      ...(isIdentified ? { properties: { subscriptionIdentifier: (crc32(filter) % 0xfff_ffff) + 1 } } : {}),
    };
    const send = (): Promise<number> =>
      new Promise((resolve, reject) => {
        client.subscribe(filter, { qos, ...(version === 5 ? version5 : {}) }, (error, _granted, suback) => {
          const code = suback?.granted[0];
          if (typeof code === "number") resolve(code);
          else reject(error);
        });
      });
    const code = await this.#request(subscriber, filter, send, () => this.#rejected.set(filter, "it disconnects"));
    if (code >= 0x80) {
      this.#rejected.set(filter, `0x${code.toString(16)}`);
      if (known === undefined) this.#forget((one) => one === subscription);
      return;
    }
    sent.options.set(filter, options);
    for (const one of serves) sent.filters.add(one);
    // The retained messages follow the SUBACK. If they do not arrive, the next connection has to subscribe again.
    const confirm = (): void => {
      if (this.#sent !== sent || sent.options.get(filter) !== options) return;
      subscription.options = options;
      for (const one of serves) one.hasRetained = true;
      this.#record();
    };
    void link.ping().then(subscriber.stored).then(confirm);
  }

  async #unsubscribe(subscriber: Subscriber, filter: string): Promise<void> {
    const { link, sessions } = subscriber;
    this.#sent.options.delete(filter);
    this.#removed.add(filter);
    for (const one of this.#subscriptions) if (one.filter === filter) one.options = null;
    this.#record();
    const giveUp = (): void => this.#forget((one) => one.filter === filter);
    await this.#request(subscriber, filter, () => link.client.unsubscribeAsync(filter), giveUp);
    // The sessions at the other addresses still have the subscription.
    this.#forget((one) => one.filter === filter && (one.session === link.session || !sessions.includes(one.session)));
  }

  async #request<Result>(
    { request }: Subscriber,
    filter: string,
    send: () => Promise<Result>,
    giveUp: () => void,
  ): Promise<Result> {
    const disconnects = (this.#disconnects.get(filter) ?? 0) + 1;
    this.#disconnects.delete(filter);
    try {
      return await request(send);
    } catch (error) {
      if (disconnects < disconnectsMax) this.#disconnects.set(filter, disconnects);
      else giveUp();
      throw error;
    }
  }

  #forget(isGone: (subscription: RecordedSubscription) => boolean): void {
    this.#subscriptions = this.#subscriptions.filter((one) => !isGone(one));
    this.#record();
  }

  #record(): void {
    this.#save({ filters: this.#filters, subscriptions: this.#subscriptions });
  }
}
