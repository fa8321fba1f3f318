import type { Client } from "./hook-client.ts";

/** Copies a client to plain values that can be sent to another shard or thread. */
export function plainClient(client: Client): Client {
  const { id, tenant, userName, groups, listener, remoteAddress, protocolVersion } = client;
  const { address, port, proxy, tls, certificate, identity } = client.peer;
  const peer = { address, port, proxy, tls, certificate, identity };
  const plain = { id, userName, groups, listener, peer, remoteAddress, protocolVersion };
  const copy = tenant === undefined ? plain : { ...plain, tenant };
  // The data may hold secrets or functions, so it must stay out of JSON and of messages to other threads.
  return client.data === undefined ? copy : Object.defineProperty(copy, "data", { value: client.data });
}
