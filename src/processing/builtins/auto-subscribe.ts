import {
  checkNames,
  type Client,
  type Hooks,
  listOption,
  numberOption,
  type RawOptions,
  type SubscribeOptions,
  switchOption,
} from "../../mqtt/hooks/mod.ts";

/** A subscription that every client gets, with the options of SUBSCRIBE. */
export interface AutoSubscription extends SubscribeOptions {
  /**
   * `%c` is the client identifier, `%u` the user name. The subscription is skipped if that name is missing or invalid.
   */
  readonly filter: string;
}

/** Options of {@link autoSubscribe}. */
export interface AutoSubscribeOptions {
  readonly subscriptions: readonly AutoSubscription[];
}

/** Subscribes each client when it connects, as if it had sent SUBSCRIBE. */
export function autoSubscribe(options: AutoSubscribeOptions): Hooks {
  checkNames(options, ["subscriptions"]);
  const subscriptions = listOption("subscriptions", options.subscriptions).map(subscriptionOf);
  return {
    afterConnect({ client }, broker) {
      for (const { filter, ...rest } of subscriptions) {
        const own = ownFilter(filter, client);
        if (own !== null) void broker.subscribeClient(client.id, own, rest);
      }
    },
  };
}

function subscriptionOf(entry: RawOptions): AutoSubscription {
  checkNames(entry, ["filter", "qos", "noLocal", "retainAsPublished", "retainHandling"]);
  const { filter } = entry;
  if (typeof filter !== "string" || filter === "") throw new TypeError("filter: expected a topic filter");
  return {
    filter,
    qos: numberOption("qos", entry["qos"], [0, 2], 0) as 0 | 1 | 2,
    noLocal: switchOption("noLocal", entry["noLocal"], false),
    retainAsPublished: switchOption("retainAsPublished", entry["retainAsPublished"], false),
    retainHandling: numberOption("retainHandling", entry["retainHandling"], [0, 2], 0) as 0 | 1 | 2,
  };
}

/** Returns null if a name contains a wildcard or a slash, which would subscribe the client to other clients' topics. */
function ownFilter(filter: string, client: Client): string | null {
  const names = { "%c": client.id, "%u": client.userName };
  for (const [placeholder, name] of Object.entries(names)) {
    if (filter.includes(placeholder) && (name === null || /[+#/\0]/u.test(name))) return null;
  }
  return filter.replaceAll("%c", () => client.id).replaceAll("%u", () => client.userName ?? "");
}
