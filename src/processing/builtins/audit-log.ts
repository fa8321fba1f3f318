import { builtIn, checkNames, type Client, type HookBroker, type Hooks, switchOption } from "../../mqtt/hooks/mod.ts";

/** Options of {@link auditLog}. */
export interface AuditLogOptions {
  /** Also log each message that a client publishes. Default: false. */
  readonly publish?: boolean;
}

/** Logs connections, subscriptions and, optionally, published messages. Never logs payloads or credentials. */
export function auditLog(options: AuditLogOptions = {}): Hooks {
  checkNames(options, ["publish"]);
  const hooks: Hooks = {
    afterConnect({ client, sessionPresent }, broker) {
      logEvent(broker, client, "connected", {
        address: client.remoteAddress,
        listener: client.listener,
        sessionPresent,
      });
    },
    disconnected({ client, reasonCode, reason, takenOver }, broker) {
      logEvent(broker, client, "disconnected", { reasonCode, reason, takenOver });
    },
    afterSubscribe({ client, entries, reasonCodes }, broker) {
      for (const [index, { filter }] of entries.entries()) {
        logEvent(broker, client, "subscribed", { filter, reasonCode: reasonCodes[index] ?? null });
      }
    },
    afterUnsubscribe({ client, filters, reasonCodes }, broker) {
      for (const [index, filter] of filters.entries()) {
        logEvent(broker, client, "unsubscribed", { filter, reasonCode: reasonCodes[index] ?? null });
      }
    },
  };
  if (!switchOption("publish", options.publish, false)) return builtIn(hooks);
  return builtIn<Hooks>({
    ...hooks,
    afterPublish({ message, matched }, broker) {
      const { topic, qos, retain, payloadBytes } = message;
      if (message.client !== null)
        logEvent(broker, message.client, "published", { topic, qos, retain, payloadBytes, matched });
    },
  });
}

function logEvent(
  broker: HookBroker,
  client: Client,
  event: string,
  fields: Readonly<Record<string, string | number | boolean | null>>,
): void {
  broker.logger.info(`audit: ${event}`, {
    clientId: client.id,
    ...(client.tenant === undefined ? {} : { tenant: client.tenant }),
    userName: client.userName,
    ...fields,
  });
}
