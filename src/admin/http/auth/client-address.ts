import type { IncomingMessage } from "node:http";
import { forwardedFor } from "../../../network/listener/mod.ts";
import { endpointOf } from "../../../network/transport/mod.ts";

/** Returns the caller's address. Behind trusted HTTP proxies, it comes from X-Forwarded-For. */
export function clientAddress(
  { headers, socket }: IncomingMessage,
  isTrustedProxy: (address: string) => boolean,
): string {
  const { address } = endpointOf(socket, false);
  const header = headers["x-forwarded-for"];
  if (header === undefined || !isTrustedProxy(address)) return address;
  return forwardedFor(typeof header === "string" ? header : header.join(","), isTrustedProxy) ?? address;
}
