import type { Clock, Logger } from "../../foundation/base/mod.ts";
import type { Properties, Qos, ReasonCode } from "../../foundation/protocol/mod.ts";
import type { Client } from "./hook-client.ts";
import type { ReadonlyMessage } from "./hook-events.ts";

/**
 * Selects a tenant by name; null selects the topics and clients that have no tenant. By default, a hook acts in the
 * tenant of the client or message that it was called for, and every other caller acts outside tenants.
 */
export type TenantChoice = string | null | undefined;

/** A message that the server publishes itself. */
export interface OutgoingMessage {
  readonly topic: string;
  /** The tenant to publish in. */
  readonly tenant?: TenantChoice;
  /** Default: empty. */
  readonly payload?: Uint8Array | string;
  /** Default 0. */
  readonly qos?: Qos;
  /** Default false. */
  readonly retain?: boolean;
  readonly properties?: Readonly<Properties>;
  /** Publish on behalf of this client, so that its No Local subscriptions do not match. Default: the server. */
  readonly publisherId?: string;
  /** The `userName` that flows see. Default: empty for the server, and unknown if `publisherId` is set. */
  readonly userName?: string;
  /**
   * In a cluster, wait for room on the links to other nodes, as a client's message does. Later calls can overtake the
   * message until its promise resolves. Default false.
   */
  readonly paced?: boolean;
}

/** The result of publishing an {@link OutgoingMessage}. */
export interface PublishReport {
  /** `refused`: a limit was reached, a rule has rejected the message, or the broker has stopped. */
  readonly outcome: "matched" | "unmatched" | "refused";
  /**
   * Present if subscribers have lost this message, or an older message in its place, because their queues are full: the
   * number of lost copies. Losses on other shards and nodes count only with `createBroker`, perhaps in a later report.
   */
  readonly dropped?: number;
  /** Present if a rule has refused or dropped the message; see `hook.check_server_messages`. */
  readonly reason?: string;
}

/** Options of a subscription created by the embedding program or a hook (MQTT 5.0 section 3.8.3.1). */
export interface SubscribeOptions {
  /** Default 0. */
  readonly qos?: Qos;
  readonly noLocal?: boolean;
  /** Applies only to MQTT 5.0 clients and bridges. */
  readonly retainAsPublished?: boolean;
  /** 0: send retained messages (default), 1: only if the subscription is new, 2: never. */
  readonly retainHandling?: 0 | 1 | 2;
  /** The tenant of the topics or of the client. For `subscribe`, `*` selects all messages, with or without a tenant. */
  readonly tenant?: TenantChoice;
}

/** A subscription of the embedding program or of a hook. */
export interface LocalSubscription extends Disposable {
  readonly filter: string;
  /** Ends the subscription immediately. In-flight messages are no longer delivered. */
  unsubscribe(): void;
}

/** How to disconnect a client. */
export interface DisconnectOptions {
  /** Default 0x98 Administrative action. */
  readonly reasonCode?: ReasonCode;
  /** Reason String. */
  readonly reason?: string;
  /** The client's tenant. */
  readonly tenant?: TenantChoice;
}

/**
 * Lets hooks and the embedding program control a running broker. With several shards, every method applies to the whole
 * broker. Actions run in call order: immediately, or right after the delivery in progress. Invalid arguments, such as a
 * topic with a wildcard, throw a TypeError. Other errors are reported in the result; no promise is ever rejected.
 */
export interface HookBroker {
  readonly nodeId: string;
  /** True if clients may also be connected to other shards or nodes, where other instances of the hooks run. */
  readonly hasShards?: boolean;
  readonly logger: Logger;
  /** Source of time for hooks, which tests can control. */
  readonly clock: Clock;
  /**
   * Publishes a message, bypassing publish hooks, and rules unless `hook.check_server_messages` is set. Resolves once
   * the message is stored at its durability level.
   */
  publish(message: OutgoingMessage): Promise<PublishReport>;
  /**
   * Subscribes this program. `receive` is called for each message in order, but never during a call of `publish`.
   * Resolves when all shards know the subscription, so that everything published after that is received.
   */
  subscribe(
    filter: string,
    receive: (message: ReadonlyMessage) => void,
    options?: SubscribeOptions,
  ): Promise<LocalSubscription>;
  /**
   * All connected clients, for `for await`. Clients that connect or disconnect meanwhile may be missing or included.
   * A caller that acts outside tenants and selects no tenant gets the clients of all tenants.
   */
  clients(tenant?: TenantChoice): AsyncIterableIterator<Client>;
  /** The connected client with this identifier, or null. */
  client(clientId: string, tenant?: TenantChoice): Promise<Client | null>;
  /**
   * True if access rules allow the client to publish to the topic. Always true for the server (an empty identifier),
   * and false for a client that is not connected. Always await the result: it is a promise if the client is on another
   * shard, or if its rights have to be looked up. `authorizePublish` hooks are not called.
   */
  mayPublish(clientId: string, topic: string, tenant?: TenantChoice): boolean | Promise<boolean>;
  /**
   * Subscribes a connected client, as if it had sent SUBSCRIBE; null if it is not connected. Like a SUBACK, the result
   * waits until the subscription is stored, and messages from all shards and nodes reach it.
   */
  subscribeClient(clientId: string, filter: string, options?: SubscribeOptions): Promise<ReasonCode | null>;
  /** Removes a subscription of a connected client; null if it is not connected. */
  unsubscribeClient(clientId: string, filter: string, tenant?: TenantChoice): Promise<ReasonCode | null>;
  /** Disconnects a client, whose will is then published. False if it is not connected. */
  disconnectClient(clientId: string, options?: DisconnectOptions): Promise<boolean>;
}

/** Returns a view of the broker whose methods act in `tenant` unless the caller selects another tenant. */
export function brokerInTenant(broker: HookBroker, tenant: string): HookBroker {
  const chosen = <Options extends { readonly tenant?: TenantChoice }>(options: Options): Options =>
    options.tenant === undefined ? { ...options, tenant } : options;
  return {
    // Includes `call`, whose operations always take the tenant as an argument.
    ...broker,
    hasShards: broker.hasShards === true,
    publish: (message) => {
      // A hook may pass the message that it received, whose fields are accessors.
      const { topic, payload = "", qos = 0, retain = false, properties = {}, publisherId = "" } = message;
      return broker.publish(chosen({ ...message, topic, payload, qos, retain, properties, publisherId }));
    },
    subscribe: (filter, receive, options = {}) => broker.subscribe(filter, receive, chosen(options)),
    clients: (choice = tenant) => broker.clients(choice),
    client: (clientId, choice = tenant) => broker.client(clientId, choice),
    mayPublish: (clientId, topic, choice = tenant) => broker.mayPublish(clientId, topic, choice),
    subscribeClient: (clientId, filter, options = {}) => broker.subscribeClient(clientId, filter, chosen(options)),
    unsubscribeClient: (clientId, filter, choice = tenant) => broker.unsubscribeClient(clientId, filter, choice),
    disconnectClient: (clientId, options = {}) => broker.disconnectClient(clientId, chosen(options)),
  };
}
