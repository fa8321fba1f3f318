// The protocol of the HTTP authenticator and the HTTP authorizer of EMQX 5, as its documentation describes it.

import { isUtf8 } from "node:buffer";
import { type Clock, isTenantName } from "../../../foundation/base/mod.ts";
import type { Verdict } from "../authenticator.ts";
import { isRecord } from "../grants.ts";
import { denied, invalidTenant } from "./answer.ts";
import { EmqxAccess, type TopicService } from "./emqx-access.ts";
import { fillIn, type Placeholders, readEmqxAcl } from "./emqx-acl.ts";
import type { CallOutClient, CallOutFormat, Exchange } from "./format.ts";
import {
  type Failure,
  formOf,
  type HttpService,
  type Ruling,
  type ServiceRequest,
  type ServiceResponse,
} from "./service.ts";

const defaultFields = {
  url: ["clientid", "username", "password"],
  acl_url: ["clientid", "username", "topic", "action"],
} as const;

/** The format `emqx`. */
export class EmqxFormat implements CallOutFormat {
  readonly cachesRefusals = false;
  readonly rulesFrom = "login";
  readonly #service: HttpService;
  readonly #clock: Clock;

  constructor(service: HttpService, clock: Clock) {
    this.#service = service;
    this.#clock = clock;
  }

  readonly sharedAccess = (client: CallOutClient): EmqxAccess =>
    new EmqxAccess({ isSuperuser: false, rules: [] }, this.#topicServiceFor(placeholdersOf(client)), this.#clock);

  login(client: CallOutClient, password: Uint8Array | null): Exchange | null {
    if (password !== null && !isUtf8(password)) return null;
    const request = this.#requestTo("url", {
      ...placeholdersOf(client),
      password: Buffer.from(password ?? []).toString(),
    });
    // An invalid header would fail like an outage of the service, which `on_failure` may accept.
    if (Object.values(request.headers ?? {}).some((value) => /[^\t -~\x80-\xFF]/.test(value))) return null;
    return { request, context: placeholdersOf(client), read: (response) => this.#verdictIn(response, client) };
  }

  #verdictIn(response: ServiceResponse, client: CallOutClient): Verdict | Failure {
    const result = response.status >= 400 ? ({ kind: "ignore", body: {} } as const) : resultIn(response);
    if (result.kind === "failed") return result;
    if (result.kind !== "allow") return result.kind === "deny" ? denied : { kind: "unknown" };
    const { client_attrs: given, expire_at: expiry = null, acl = null, is_superuser: superuser } = result.body;
    const attributes = Object.entries(isRecord(given) ? given : {}).filter(([, value]) => typeof value === "string");
    const values = {
      ...placeholdersOf(client),
      ...Object.fromEntries(attributes.map(([name, value]) => [`client_attrs.${name}`, String(value)])),
    };
    const { tenant_field: field, acl_url } = this.#service.settings;
    const tenant = field === null ? null : (values[field] ?? result.body[field]);
    if (tenant !== null && !isTenantName(tenant)) return invalidTenant;
    if (field === null && "client_attrs.tns" in values)
      this.#service.warnOnce(
        "HTTP authenticator returns a namespace, which is ignored; set tenant_field: client_attrs.tns",
      );
    // A larger number has milliseconds, and would never expire.
    if (expiry !== null && (typeof expiry !== "number" || expiry > 1e11))
      return { kind: "failed", reason: "a response whose expire_at is not a Unix time in seconds" };
    if (expiry !== null && expiry * 1000 <= this.#clock.wallTime()) return denied;
    const isSuperuser = superuser === true || superuser === 1 || superuser === "true" || superuser === "1";
    const rules = readEmqxAcl(acl, values);
    if (rules === null) return { kind: "failed", reason: "a response with an invalid acl" };
    if (rules.hasConditions)
      this.#service.warnOnce(
        "HTTP authenticator returns rules with conditions, such as qos; they always deny, and never allow",
      );
    const access = new EmqxAccess({ isSuperuser, rules: rules.list }, this.#topicServiceFor(values), this.#clock);
    return {
      kind: "accepted",
      userName: client.userName,
      ...(tenant !== null && { tenant }),
      ...(expiry !== null && { expiresAt: expiry * 1000 }),
      ...((isSuperuser || rules.list.length > 0 || acl_url !== null) && { externalAccess: access }),
    };
  }

  #topicServiceFor(values: Placeholders): TopicService | null {
    if (this.#service.settings.acl_url === null) return null;
    return {
      cached: (action, topic) => this.#service.cachedRuling(this.#requestTo("acl_url", { ...values, action, topic })),
      lookUp: (action, topic) =>
        this.#service.ruling(this.#requestTo("acl_url", { ...values, action, topic }), rulingIn),
    };
  }

  #requestTo(endpoint: keyof typeof defaultFields, values: Placeholders): ServiceRequest {
    const { settings } = this.#service;
    const filled = (templates: Readonly<Record<string, string>>): Record<string, string> =>
      Object.fromEntries(
        Object.entries(templates).map(([name, text]) => [name, fillIn(text, (key) => values[key] ?? "")]),
      );
    const body = endpoint === "url" ? settings.body : settings.acl_body;
    const fields =
      body === null ? Object.fromEntries(defaultFields[endpoint].map((name) => [name, values[name]])) : filled(body);
    const url = fillIn(settings[endpoint] ?? "", (key) => inUrl(values[key] ?? ""));
    const headers = filled(settings.headers ?? {});
    if (settings.method !== "GET") return { endpoint, url, headers, fields };
    return { endpoint, url: `${url}${url.includes("?") ? "&" : "?"}${formOf(fields)}`, headers, fields: null };
  }
}

/** A URL parser resolves `.` and `..` even if they are encoded once, which would let a client choose the route. */
function inUrl(value: string): string {
  return /^\.\.?$/.test(value) ? value.replaceAll(".", "%252E") : encodeURIComponent(value.toWellFormed());
}

function placeholdersOf({ clientId, userName, peer, listener }: CallOutClient): Placeholders {
  return {
    clientid: clientId,
    username: userName ?? "",
    peerhost: peer.address,
    listener,
    proto_name: "MQTT",
    cert_subject: peer.certificate?.subject ?? "",
    cert_common_name: peer.certificate?.commonName ?? "",
  };
}

function resultIn({
  status,
  text,
}: ServiceResponse): (Ruling & { readonly body: Readonly<Record<string, unknown>> }) | Failure {
  if (status === 204) return { kind: "allow", body: {} };
  if (status !== 200) return { kind: "failed", reason: `status ${status}` };
  try {
    const body: unknown = JSON.parse(text);
    if (!isRecord(body)) return { kind: "failed", reason: "a response that is not an object" };
    const { result: kind = "ignore" } = body;
    if (kind === "allow" || kind === "deny" || kind === "ignore") return { kind, body };
    return { kind: "failed", reason: "a response without result: allow, deny or ignore" };
  } catch {
    // The parser's error would quote the response.
    return { kind: "failed", reason: "a response that is not JSON" };
  }
}

/** EMQX ignores a 4xx status, so that a wrong URL or token opens every topic. */
function rulingIn(response: ServiceResponse): Ruling | Failure {
  if (response.status >= 400) return { kind: "deny", isUnconfirmed: true };
  const result = resultIn(response);
  if (result.kind === "failed") return result;
  return { kind: result.kind, isUnconfirmed: result.kind === "ignore" && result.body["result"] === undefined };
}
