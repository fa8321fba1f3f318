import type { IncomingMessage } from "node:http";
import type { HttpListenerConfig } from "../../../foundation/config/mod.ts";
import { endpointOf } from "../../../network/transport/mod.ts";
import type { KeyOwner } from "./api-keys.ts";
import { roles } from "./role.ts";

/** The account that an authenticating proxy has vouched for, or a user to whom `proxy_roles` gives no role. */
export type ProxyUser = { readonly ok: true; readonly owner: KeyOwner } | { readonly ok: false; readonly name: string };

/** Returns the user that a trusted proxy names in a request, or null. */
export type ProxyLogin = (request: IncomingMessage) => ProxyUser | null;

type ProxySettings = Pick<HttpListenerConfig, "proxy_user_header" | "proxy_groups_header" | "proxy_roles">;

/** Creates the login for single sign-on. Headers count only if the connection itself comes from a trusted proxy. */
export function proxyLogin(settings: ProxySettings, isTrustedProxy: (address: string) => boolean): ProxyLogin {
  const userHeaders = [settings.proxy_user_header ?? []].flat().map((name) => name.toLowerCase());
  const groupsHeader = settings.proxy_groups_header?.toLowerCase() ?? null;
  return ({ headersDistinct: headers, socket }) => {
    const names = userHeaders.map((header) => headers[header]).find((values) => values !== undefined);
    // A second value means that the proxy has appended to a header from the client instead of replacing it.
    if (names?.length !== 1 || !isTrustedProxy(endpointOf(socket, false).address)) return null;
    const name = asUtf8(names[0] ?? "");
    if (name === "") return null;
    const lists = groupsHeader === null ? [] : (headers[groupsHeader] ?? []);
    const listed = lists.length === 1 ? asUtf8(lists[0] ?? "").split(/[,|]/) : [];
    const groups = new Set(listed.map((group) => group.trim()));
    const matching = settings.proxy_roles.filter(
      ({ user, group }) => (user === undefined || user === name) && (group === undefined || groups.has(group)),
    );
    const role = roles.findLast((each) => matching.some((entry) => entry.role === each));
    return role === undefined ? { ok: false, name } : { ok: true, owner: { name, role, viaProxy: true } };
  };
}

/** Node.js decodes headers as Latin-1, but proxies send names in UTF-8. */
function asUtf8(header: string): string {
  return Buffer.from(header, "latin1").toString();
}
