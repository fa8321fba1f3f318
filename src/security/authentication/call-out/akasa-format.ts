// The default format of the HTTP authenticator: one request per login, whose response has the client's rules.

import type { Clock } from "../../../foundation/base/mod.ts";
import { readAnswer } from "./answer.ts";
import type { CallOutClient, CallOutFormat, Exchange } from "./format.ts";
import type { HttpService } from "./service.ts";

/** Returns the format `akasa`. */
export function akasaFormat(service: HttpService, clock: Clock): CallOutFormat {
  const { tenant_field: tenantField } = service.settings;
  const onIgnored = (): void => {
    if (tenantField === null)
      service.warnOnce("HTTP authenticator returns a tenant, which is ignored; set tenant_field to separate tenants");
  };
  const readerFor =
    (userName: string | null, field: string | null): Exchange["read"] =>
    ({ status, text }) =>
      status === 200
        ? readAnswer(text, userName, clock.wallTime(), { field, onIgnored })
        : { kind: "failed", reason: `status ${status}` };
  return {
    rulesFrom: "login",
    cachesRefusals: true,
    login: (client, password) => ({
      request: { endpoint: "url", fields: fieldsOf(client, passwordOf(password)) },
      read: readerFor(client.userName, tenantField),
    }),
    recheck({ clientId, peer, listener, identity: { userName }, tenant = null }) {
      const fields = { ...fieldsOf({ clientId, userName, peer, listener }), tenant };
      return { request: { endpoint: "recheck_url", fields }, read: readerFor(userName, null) };
    },
  };
}

function fieldsOf(
  { clientId, userName, peer, listener }: CallOutClient,
  password: object = {},
): Record<string, unknown> {
  const { address, certificate, identity } = peer;
  return {
    client_id: clientId,
    user_name: userName,
    ...password,
    address,
    listener,
    certificate: certificate && { common_name: certificate.commonName, subject: certificate.subject, name: identity },
  };
}

/** Sends the password as a string if it is valid UTF-8. */
function passwordOf(password: Uint8Array | null): Record<string, string | null> {
  if (password === null) return { password: null };
  const bytes = Buffer.from(password);
  const text = bytes.toString("utf8");
  return Buffer.from(text).equals(bytes) ? { password: text } : { password_base64: bytes.toString("base64") };
}
