import type { Duplex } from "node:stream";
import type { MessagePort } from "node:worker_threads";
import type { RuleAuthorizer } from "../../../security/authorization/mod.ts";
import {
  AkasaError,
  errorDetail,
  type Fault,
  FaultLogger,
  Semaphore,
  shardFiles,
} from "../../../foundation/base/mod.ts";
import {
  type ClientListener,
  clientListeners,
  type Config,
  protocolExplainer,
  tlsConfigOf,
} from "../../../foundation/config/mod.ts";
import { type ClientIdRules, type ListenerContext, reserveConnectBytes } from "../../../mqtt/connection/mod.ts";
import { type Accept, MemoryListener, servePort } from "../../../network/transport/mod.ts";
import {
  loadStreamChannel,
  followTlsFiles,
  type StreamRequest,
  tlsExpiry,
  tlsSerial,
} from "../../../network/listener/mod.ts";
import type { Authenticators } from "../access/authenticators.ts";
import { ListenerGate } from "./listener-gate.ts";
import { attachListener, type ListenerDependencies, type OpenListener, openListener } from "./open-listeners.ts";
import { listenerRuleOptions } from "../hooks/rule-options.ts";
import type { Shard } from "../shard.ts";
import { openNamespace } from "./listener-limits.ts";
import {
  attachedListenerOf,
  type UpgradeServer,
  type WebSocketAttachment,
  type WebSocketSettings,
} from "./websocket-attachment.ts";
import { originCheckOf } from "./foreign-origin.ts";

type SharedDependency = "transport" | "ticketSecret" | "acme" | "clock" | "logger";

/** Dependencies of a {@link ListenerSet}. */
export interface ListenerSetDependencies extends Pick<ListenerDependencies, SharedDependency> {
  readonly shard: Shard;
  readonly authenticators: Authenticators;
  readonly authorizer: RuleAuthorizer;
}

const reopenMilliseconds = 3000;

interface Entry {
  readonly client: ClientListener;
  readonly open: OpenListener;
}

/** The open listeners of a shard. */
export class ListenerSet {
  /** In the order in which they were opened. */
  readonly open: OpenListener[] = [];
  readonly #dependencies: ListenerSetDependencies;
  readonly #entries = new Map<string, Entry>();
  /** The listeners on the application's servers, which no configuration names. */
  readonly #attached = new Set<ClientListener>();
  /** Includes closed listeners, whose connections may still be open. */
  readonly #gates = new Map<string, ListenerGate>();
  /** The latest context of each listener, by {@link lineageOf}. */
  readonly #latest = new Map<string, ListenerContext>();
  /** Serializes configuration changes. */
  readonly #changes = new Semaphore(1);
  /** The latest configuration; null before the start. */
  #config: Config | null = null;
  #closed = false;
  /** The listeners whose sockets {@link setSuspended} has closed; null unless suspended. */
  #suspended: Set<OpenListener> | null = null;
  readonly #suspensions = new Set<"drain" | "isolation">();
  /** Null until the application passes its first stream. */
  #acceptStream: Accept | null = null;
  #retryAt = Infinity;
  /** Follows the TLS files of the listeners that only other shards open. */
  readonly #unopened = new DisposableStack();

  constructor(dependencies: ListenerSetDependencies) {
    this.#dependencies = dependencies;
  }

  /** Makes a later shard load the newest users and rules, so that no client or restored will meets older versions. */
  async catchUp(ofBroker: Config): Promise<void> {
    const files = shardFiles();
    if (files?.isBehind !== true) return;
    for (const client of clientListeners(ofBroker.listeners)) {
      const rules = listenerRuleOptions(ofBroker, client);
      if (rules !== null) await this.#dependencies.authorizer.openForListeners(rules);
    }
    await files.catchUp("followed");
  }

  /**
   * @param ofBroker the configuration with the listeners of all shards
   * @throws AkasaError an address is unavailable, or a TLS file is invalid
   */
  async start(config: Config, ofBroker: Config): Promise<void> {
    this.#config = config;
    const { authorizer } = this.#dependencies;
    for (const client of clientListeners(config.listeners)) {
      await authorizer.setListenerRules(client.name, listenerRuleOptions(config, client));
      await this.#open(client, config);
    }
    await this.#addUnopened(ofBroker);
    await shardFiles()?.catchUp("all");
    this.#dependencies.shard.context.willChecks.listenersOpened();
    void this.#dependencies.shard.context.rechecks?.checkSubscriptions();
  }

  /** Enables the check of stored credentials and sessions for the listeners that only other shards open. */
  async #addUnopened(config: Config): Promise<void> {
    const { shard, authenticators, acme, clock, logger } = this.#dependencies;
    for (const client of clientListeners(config.listeners)) {
      const { kind, name, settings } = client;
      if (this.#entries.has(name)) continue;
      if (listenerRuleOptions(config, client) === null)
        shard.context.unopenedAuthenticators.set(name, authenticators.chain(client));
      if (kind !== "mqtts" && kind !== "wss") continue;
      const tls = { ...tlsConfigOf(settings, acme), ticketSecret: null };
      try {
        shard.context.unopenedTls.set(name, this.#unopened.use(await followTlsFiles(tls, { name, clock, logger })));
      } catch (error) {
        const problem = errorDetail(error);
        logger.warn("TLS files cannot be read for the check of stored credentials", { listener: name, problem });
      }
    }
  }

  /**
   * Closes removed or changed listeners and opens new ones. Existing connections stay open, and new limits apply to all
   * of them. A listener that fails to open is logged.
   */
  apply(config: Config): Promise<void> {
    return this.#changes.run(() => this.#apply(config));
  }

  /**
   * Closes the configured listeners' sockets while any cause applies. A load balancer can retry a refused connection
   * on another node, but not a connection that was accepted and then closed. Afterwards, reopens the sockets on their
   * previous ports. A listener that fails to open is logged, and a later call retries it.
   */
  setSuspended(cause: "drain" | "isolation", applies: boolean): Promise<void> {
    const { clock } = this.#dependencies;
    if (applies) this.#suspensions.add(cause);
    else this.#suspensions.delete(cause);
    return this.#changes.run(async () => {
      if (this.#suspensions.size > 0) return this.#closeSockets((this.#suspended ??= new Set()));
      const closed = [...this.#entries.values()].filter(({ open }) => this.#suspended?.has(open));
      for (const entry of closed) await this.#remove(entry);
      this.#suspended = null;
      const config = this.#config;
      if (config === null || this.#closed || (closed.length === 0 && clock.now() < this.#retryAt)) return;
      for (const { client, open } of closed) await this.#openOrReport(client, config, open.listener.port);
      await this.#apply(config);
      const isOpen = clientListeners(config.listeners).every(({ name }) => this.#entries.has(name));
      this.#retryAt = isOpen ? Infinity : clock.now() + reopenMilliseconds;
    });
  }

  async #closeSockets(closed: Set<OpenListener>): Promise<void> {
    for (const { client, open } of this.#entries.values()) {
      if (this.#closed || closed.has(open) || this.#attached.has(client)) continue;
      closed.add(open);
      await open.listener.close();
    }
  }

  async #apply(config: Config): Promise<void> {
    if (this.#closed) return;
    this.#config = config;
    const attached = [...this.#attached];
    const configured = clientListeners(config.listeners).filter(({ name }) => {
      if (attached.every((other) => other.name !== name)) return true;
      const problem = "an attached listener has this name";
      this.#dependencies.logger.error("listener failed to open", { listener: name, problem });
      return false;
    });
    const wanted = [...configured, ...attached];
    for (const entry of this.#entries.values()) {
      if (!wanted.some((other) => reopenKeyOf(other) === reopenKeyOf(entry.client))) await this.#remove(entry);
    }
    const { shard } = this.#dependencies;
    for (const { name, settings } of wanted) this.#gates.get(name)?.renew(config, settings.limits, shard.turn.now);
    void shard.context.renewClientLimits();
    for (const client of configured) if (!this.#entries.has(client.name)) await this.#openOrReport(client, config);
    if (this.#suspended !== null) await this.#closeSockets(this.#suspended);
    const faults = clientListeners(config.listeners)
      .filter(({ name }) => !this.#entries.has(name) || attached.some((other) => other.name === name))
      .map(({ name }): Fault => ({ kind: "listenerDown", subject: name }));
    FaultLogger.report(this.#dependencies.logger, this, faults);
    shard.context.rechecks?.rulesChanged();
    shard.context.rechecks?.sourcesSettled();
  }

  /** See `Broker.attachWebSocket`. */
  attach(server: UpgradeServer | null, settings: WebSocketSettings, config: Config): Promise<WebSocketAttachment> {
    return this.#changes.run(() => this.#attach(server, settings, config));
  }

  async #attach(server: UpgradeServer | null, own: WebSocketSettings, config: Config): Promise<WebSocketAttachment> {
    if (this.#closed) throw new AkasaError("usage", "the broker has stopped");
    if (server !== null && typeof server.address !== "function") {
      throw new TypeError("expected an HTTP server, such as the result of app.listen(), or null");
    }
    const { shard } = this.#dependencies;
    const client = attachedListenerOf(config, own, [...this.#entries.keys()]);
    const { name } = client;
    // A detached listener of this name leaves its limits behind.
    this.#gates.get(name)?.renew(config, client.settings.limits, shard.turn.now);
    const open = await this.#openWith(client, config, (dependencies) => attachListener(server, client, dependencies));
    this.#attached.add(client);
    this.#warnIfOpen(name);
    const detach = (): void => {
      if (this.#attached.delete(client)) void this.#remove({ client, open });
    };
    return { name, handleUpgrade: open.handleUpgrade, detach, [Symbol.dispose]: detach };
  }

  #warnIfOpen(listener: string): void {
    const { authenticators, logger } = this.#dependencies;
    if (authenticators.isOpen)
      logger.warn("authentication is disabled; any client that reaches the server may connect", { listener });
  }

  /** See `Broker.handle`. The listener opens on first use, with the broker's global settings. */
  acceptStream(stream: Duplex, request: StreamRequest | undefined): Promise<void> {
    return this.#changes.run(async () => {
      const StreamChannel = await loadStreamChannel();
      if (this.#closed || this.#config === null) return void stream.destroy();
      if (this.#acceptStream === null) {
        this.#acceptStream = (await this.#openInMemory("handle", this.#config)).accept;
        this.#warnIfOpen("handle");
      }
      new StreamChannel(stream, request, this.#dependencies.shard.turn).open(this.#acceptStream);
    });
  }

  /** Serves an in-process client. Its listener opens on first use, with the broker's global settings. */
  acceptPort(port: MessagePort, name: string, address: string): Promise<void> {
    return this.#changes.run(async () => {
      if (this.#closed || this.#config === null) return port.close();
      const known = this.#entries.get(name)?.open.listener;
      const listener =
        known instanceof MemoryListener ? known : (await this.#openInMemory(name, this.#config)).listener;
      const peer = listener.connect(address);
      return peer === null ? port.close() : servePort(port, peer);
    });
  }

  async #openInMemory(name: string, config: Config): Promise<{ listener: MemoryListener; accept: Accept }> {
    const client = attachedListenerOf(config, { name }, [...this.#entries.keys()]);
    const open = await this.#openWith(client, config, async ({ turn, accept, gate }) => ({
      name,
      accept,
      listener: new MemoryListener(turn, accept),
      counters: gate.counters,
    }));
    this.#attached.add(client);
    return open;
  }

  async #remove({ client: { name }, open }: Entry): Promise<void> {
    this.#entries.delete(name);
    this.open.splice(this.open.indexOf(open), 1);
    this.#dependencies.shard.context.listeners.delete(name);
    if (this.#suspended?.delete(open) === true) return;
    await open.listener.close();
    this.#dependencies.logger.info("listener closed", { listener: name });
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#unopened.dispose();
    await this.#changes.run(() => {
      const listening = this.open.filter((open) => this.#suspended?.has(open) !== true);
      return Promise.all(listening.map(({ listener }) => listener.close()));
    });
  }

  async #openOrReport(client: ClientListener, config: Config, port = 0): Promise<void> {
    const { logger } = this.#dependencies;
    try {
      const { address } = (await this.#open(client, config, port)).listener;
      logger.info("listening", { listener: client.name, address });
    } catch (error) {
      logger.error("listener failed to open", { listener: client.name, problem: String(error) });
    }
  }

  /** @param port replaces a configured port of 0 */
  #open(client: ClientListener, config: Config, port = 0): Promise<OpenListener> {
    const addr = port === 0 ? client.settings.addr : client.settings.addr.replace(/:0$/, `:${port}`);
    const pinned = { ...client, settings: { ...client.settings, addr } } as ClientListener;
    return this.#openWith(client, config, (dependencies) => openListener(pinned, dependencies));
  }

  async #openWith<Open extends OpenListener>(
    client: ClientListener,
    config: Config,
    listen: (dependencies: ListenerDependencies) => Promise<Open>,
  ): Promise<Open> {
    const { shard, authenticators, authorizer, ...others } = this.#dependencies;
    const { name } = client;
    await authorizer.setListenerRules(name, listenerRuleOptions(config, client));
    const gate = this.#gateOf(client, config);
    let opened: OpenListener | null = null;
    let lineage = "";
    const explainProtocol = protocolExplainer(client.kind, () => ({
      configured: (this.#config ?? config).listeners,
      open: this.open.map((other) => ({ name: other.name, port: other.listener.port })),
    }));
    const context: ListenerContext = {
      name,
      explainProtocol,
      latest: () => this.#latest.get(lineage),
      // The peer is created lazily, and only TLS needs it.
      ...(client.kind === "mqtts" || client.kind === "wss"
        ? {
            recheckTls: ({ peer }, tenant) => opened?.recheckTls?.(peer, tenant),
            tlsMarks: () => opened?.tlsMarks,
            tlsExpiry,
            tlsSerial,
          }
        : {}),
      authenticator: authenticators.chain(client),
      get limits() {
        return gate.limits;
      },
      limiter: gate.limiter,
      protocolVersions: client.settings.protocol_versions,
      clientIds: clientIdRulesOf(client, config),
      ...originCheckOf(client, () => opened?.listener.port),
      ...(await openNamespace(client, config, others.logger)),
    };
    const open = await listen({
      ...others,
      turn: shard.turn,
      denials: shard.context.denials,
      accept: (channel) => shard.accept(channel, context),
      gate,
      explainProtocol,
      onTlsChange: () => shard.context.rechecks?.sourceChanged(),
      reserveConnectBytes: (more, all) => reserveConnectBytes(shard.context, more, all),
    });
    this.#entries.set(name, { client, open });
    this.open.push(open);
    opened = open;
    lineage = lineageOf(client, open);
    this.#latest.set(lineage, context);
    shard.context.listeners.set(client.name, context);
    return open;
  }

  #gateOf({ name, settings }: ClientListener, config: Config): ListenerGate {
    const known = this.#gates.get(name);
    if (known !== undefined) return known;
    const { shard } = this.#dependencies;
    const gate = new ListenerGate(config, settings.limits, { statistics: shard.statistics, now: shard.turn.now });
    this.#gates.set(name, gate);
    shard.sharedLimits?.add(name, gate.limiter);
    return gate;
  }
}

function clientIdRulesOf({ settings }: ClientListener, { auth, anonymous_file }: Config): ClientIdRules {
  const canVerifyNames = (auth.enable && anonymous_file === null) || settings.use_identity_as_username !== null;
  const userName = canVerifyNames ? "authenticated user name" : "any user name";
  return {
    isRequired: settings.require_client_id,
    prefixes: settings.client_id_prefixes,
    source: settings.use_user_name_as_client_id ? userName : "client",
  };
}

/** Identifies a listener across reloads. A default name passes to another listener when the list changes. */
function lineageOf({ name }: ClientListener, { listener }: OpenListener): string {
  return /^(?:mqtts?|wss?)(?:-\d+)?$/.test(name) ? `${name} ${listener.address}` : name;
}

/** Returns the settings whose change requires reopening a listener. */
function reopenKeyOf({ kind, name, settings }: ClientListener): string {
  return JSON.stringify([kind, name, { ...settings, limits: null }]);
}
