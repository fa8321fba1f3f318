import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { isIP } from "node:net";

/**
 * Detects DNS rebinding: a web page whose host name resolves to this machine is same-origin with the broker and can
 * read all responses. Call this for listeners on loopback.
 * @param allowed additional host names that browsers may use
 */
export function isRebound({ headers, socket }: IncomingMessage, allowed: readonly string[]): boolean {
  if (!isBrowser(headers)) return false;
  const url = URL.parse(`http://${headers.host ?? ""}`);
  if (url === null) return true;
  // A rebinding page must use the listener's own port. A different port indicates a proxy or tunnel.
  if (Number(url.port === "" ? 80 : url.port) !== socket.localPort) return false;
  const name = url.hostname.replace(/^\[|\]$|\.$/g, "");
  // Public DNS cannot resolve a name without a dot.
  if (isIP(name) !== 0 || !name.includes(".") || name.endsWith(".localhost")) return false;
  return !allowed.some((host) => host.toLowerCase() === name);
}

/**
 * All browsers send Accept-Language, and other clients usually do not. The fetch of Node.js does, but it sends
 * Sec-Fetch-Mode without Sec-Fetch-Site, headers that no page can change. Scrapers and probes may use any host name.
 */
function isBrowser(headers: IncomingHttpHeaders): boolean {
  const isNode = headers["sec-fetch-mode"] !== undefined && headers["sec-fetch-site"] === undefined;
  return headers["accept-language"] !== undefined && !isNode;
}
