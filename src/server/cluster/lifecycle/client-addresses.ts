import {
  clientListeners,
  type ClusterConfig,
  type Config,
  parseListenerAddress,
  parseNodeAddress,
} from "../../../foundation/config/mod.ts";

/** The addresses at which clients reach a node, as `host:port` by listener name. Unix sockets have none. */
export function clientAddresses(
  { listeners, cluster }: Pick<Config, "listeners"> & { readonly cluster: Pick<ClusterConfig, "server_reference"> },
  name: string,
): Readonly<Record<string, string>> {
  const { server_reference: reference } = cluster;
  const entries = clientListeners(listeners).flatMap((listener) => {
    const bound = parseListenerAddress(listener.settings.addr);
    if (bound?.kind !== "tcp") return [];
    if (reference !== null && parseListenerAddress(reference) !== null) return [[listener.name, reference] as const];
    const isWildcard = bound.host === "0.0.0.0" || bound.host === "::";
    const host = reference === null && !isWildcard ? bound.host : parseNodeAddress(reference ?? name)?.host;
    if (host === undefined || bound.port === 0) return [];
    return [[listener.name, `${host.includes(":") ? `[${host}]` : host}:${bound.port}`] as const];
  });
  return Object.fromEntries(entries);
}
