import type { Duplex } from "node:stream";
import { errorDetail, type Logger } from "../../foundation/base/mod.ts";
import type { StreamRequest } from "../../network/listener/mod.ts";
import { PortingHints, rejectHandlers } from "./hooks/porting-hints.ts";
import type { Client, HookBroker, TenantChoice } from "../../mqtt/hooks/mod.ts";
import { type CallOperation, checkedTenant } from "../operations/mod.ts";
import {
  type FilterTarget,
  inAllTenants,
  isEventRoute,
  isQualified,
  parseFilter,
  qualified,
} from "../../foundation/protocol/mod.ts";
import type * as iterators from "./store/stream-iterators.ts";
import type {
  ConsumeQueueOptions,
  ConsumerOptions,
  QueueMessage,
  ReadStreamOptions,
  StreamMessage,
} from "./store/stream-iterators.ts";

/** Page size for iterating over all clients. */
const pageSize = 500;

/** Broker methods that each call one operation. They are bound, so they can be destructured. */
export abstract class ClientMethods implements Pick<
  HookBroker,
  "clients" | "client" | "subscribeClient" | "unsubscribeClient" | "disconnectClient"
> {
  abstract readonly call: CallOperation;

  readonly clients: HookBroker["clients"] = (tenant) => connectedClients(this.call, tenant);

  readonly client: HookBroker["client"] = (clientId, tenant) =>
    this.call("client", { clientId, tenant }).then((report) => report?.connection ?? null);

  readonly subscribeClient: HookBroker["subscribeClient"] = (clientId, filter, options) =>
    this.call("subscribeClient", { clientId, tenant: options?.tenant, filter, options });

  readonly unsubscribeClient: HookBroker["unsubscribeClient"] = (clientId, filter, tenant) =>
    this.call("unsubscribeClient", { clientId, tenant, filter });

  readonly disconnectClient: HookBroker["disconnectClient"] = (clientId, options) =>
    this.call("disconnectClient", { ...options, clientId }).then((result) => result === true);
}

/** Adds the methods that the embedding application has, but hooks do not have. */
export abstract class BrokerMethods extends ClientMethods {
  abstract readonly state: string;
  protected readonly hints: PortingHints;
  readonly #logger: Logger;

  constructor(logger: Logger) {
    super();
    this.#logger = logger;
    this.hints = new PortingHints(logger);
    rejectHandlers(this);
  }

  /** Only logs a failure, because an exception in a server's connection handler would end the process. */
  readonly handle = (stream: Duplex, request?: StreamRequest): void => {
    if (typeof stream.read !== "function")
      throw new TypeError("expected a duplex stream; wrap a WebSocket with createWebSocketStream of ws");
    // The stream can fail before it has a channel, which then finds it destroyed.
    stream.on("error", () => {});
    this.acceptStream(stream, request).catch((error: unknown) => {
      this.#logger.error("broker.handle failed; closing the stream", { problem: errorDetail(error) });
      stream.destroy();
    });
  };

  protected abstract acceptStream(stream: Duplex, request: StreamRequest | undefined): Promise<void>;

  readonly readStream = (name: string, options: ReadStreamOptions = {}): AsyncIterableIterator<StreamMessage> =>
    iterate(this, options, (loaded, signal) => loaded.readStream(this, name, { ...options, signal }));

  readonly consumeQueue = (name: string, options: ConsumeQueueOptions = {}): AsyncIterableIterator<QueueMessage> =>
    iterate(this, options, (loaded, signal) => loaded.consumeQueue(this, name, { ...options, signal }));
}

function iterate<Message>(
  broker: BrokerMethods,
  { signal }: ConsumerOptions,
  open: (loaded: typeof iterators, signal: AbortSignal) => AsyncIterable<Message>,
): AsyncIterableIterator<Message> {
  const left = new AbortController();
  async function* generate(): AsyncGenerator<Message, void, undefined> {
    if (broker.state === "created") throw new Error("the broker is not started: await broker.start() first");
    const ended = signal === undefined ? left.signal : AbortSignal.any([signal, left.signal]);
    yield* open(await import("./store/stream-iterators.ts"), ended);
  }
  const messages = generate();
  const leave = messages.return.bind(messages);
  // A generator defers `return` until a pending `next` has a message, which may never happen.
  messages.return = (value) => {
    left.abort();
    return leave(value);
  };
  return messages;
}

async function* connectedClients(call: CallOperation, tenant: TenantChoice): AsyncIterableIterator<Client> {
  let after: string | null = null;
  do {
    const page: Awaited<ReturnType<typeof call<"clients">>> = await call("clients", {
      tenant,
      after,
      limit: pageSize,
      state: "connected",
    });
    for (const { connection } of page.items) if (connection !== null) yield connection;
    after = page.next;
  } while (after !== null);
}

/**
 * Returns the targets under which an application's subscription is routed.
 * @throws TypeError if the filter or the tenant is invalid
 */
export function subscriptionTargets(filter: string, tenant: TenantChoice): FilterTarget[] {
  const target = parseFilter(filter);
  if (target === null || isEventRoute(target.filter) || isQualified(target.filter)) {
    throw new TypeError(`not a topic filter: ${filter}`);
  }
  const filters = tenant === "*" ? inAllTenants(target.filter) : [qualified(checkedTenant(tenant), target.filter)];
  return filters.map((routed) => ({ ...target, filter: routed }));
}
