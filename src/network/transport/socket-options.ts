/**
 * Socket options of all client listeners: half-open connections are allowed and Nagle's algorithm is off.
 *
 * TCP keep-alive starts after five idle minutes. Nothing else would detect a client that lost power if its MQTT Keep
 * Alive is 0. The native transport uses the same options.
 */
export const socketOptions = {
  noDelay: true,
  allowHalfOpen: true,
  keepAlive: true,
  keepAliveInitialDelay: 300_000,
} as const;
