// Runs one order. The ACME library has process-wide settings, patches `Reflect` and cannot be cancelled, so it gets a
// thread of its own, which also frees its memory afterwards.

import { once } from "node:events";
import { parentPort, workerData } from "node:worker_threads";
import acme from "acme-client";
import { assert, errorDetail, packageVersion, systemClock } from "../../foundation/base/mod.ts";
import { sendHttpRequest } from "../../foundation/async/mod.ts";
import { type Challenge, newKey } from "./acme-state.ts";
import type { CertificateReply, ChallengesReply, OrderRequest } from "./order-message.ts";

const requestMilliseconds = 30_000;
const responseBytesMax = 1024 * 1024;
/** Polls for about five minutes, with a backoff. */
const polling = { backoffMin: 500, backoffMax: 10_000, backoffAttempts: 35 };
const needsBinding = /external.?account/i;

assert(parentPort !== null, "the order thread is a worker");
const port = parentPort;
const request = workerData as OrderRequest;
let retryAfter: string | null = null;

// The broker's HTTP client limits time and size, and follows no redirect. The caller retries, with its own backoff.
acme.axios.defaults.adapter = async (config) => {
  const url = new URL(config.url ?? "");
  if (url.protocol !== "https:") throw new Error("the CA has named a URL without TLS");
  const { status, headers, body } = await sendHttpRequest({
    url,
    method: config.method?.toUpperCase() ?? "GET",
    headers: { "content-type": "application/jose+json", "user-agent": `akasa/${packageVersion()}` },
    ...(typeof config.data === "string" ? { body: config.data } : {}),
    connection: { agent: false, ...(request.ca === null ? {} : { ca: request.ca }) },
    timeout: { clock: systemClock, milliseconds: requestMilliseconds },
    limit: { bytes: responseBytesMax, excess: "fail" },
  }).catch((error: unknown) => {
    throw new Error(`${url.host}: ${describe(error)}`);
  });
  if (status === 429 || status === 503) retryAfter = headers["retry-after"] ?? retryAfter;
  const texts = Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, String(value)]));
  return { status, statusText: "", headers: texts, data: body.toString(), config };
};

function describe(error: unknown): string {
  if (error instanceof AggregateError) return describe(error.errors[0]);
  const text = errorDetail(error);
  if (request.binding === null && needsBinding.test(text)) return `${text}; set acme.eab_key_id and acme.eab_hmac_key`;
  return /self.signed|unable to (?:get|verify)/.test(text) ? `${text}; set acme.ca_file for a private CA` : text;
}

async function runOrder(): Promise<string> {
  const { directory, accountKey, email, domains, binding } = request;
  const bound = binding === null ? {} : { externalAccountBinding: binding };
  const client = new acme.Client({ directoryUrl: directory, accountKey, ...bound, ...polling });
  const contact = email === null ? [] : [`mailto:${email}`];
  // For an existing account this is an update, which a CA may refuse if it has no `contact`.
  await client.createAccount({ termsOfServiceAgreed: true, contact }).catch(async (error: unknown) => {
    if (retryAfter !== null || (binding === null && !needsBinding.test(describe(error)))) throw error;
    // Some CAs accept a binding only once, and an operator may remove it then. An existing account needs no binding.
    await client.createAccount({ onlyReturnExisting: true, contact }).catch(() => {
      throw error;
    });
  });
  const order = await client.createOrder({ identifiers: domains.map((value) => ({ type: "dns", value })) });
  const authorizations = (await client.getAuthorizations(order)).filter(({ status }) => status !== "valid");
  const pending = await Promise.all(authorizations.map((authorization) => prepare(client, authorization)));
  port.postMessage({ ok: true, value: pending.map(({ challenge }) => challenge) } satisfies ChallengesReply);
  await once(port, "message");
  await Promise.all(
    pending.map(async ({ offer, challenge }) => {
      await client.completeChallenge(offer);
      await client.waitForValidStatus(offer).catch((error: unknown) => {
        throw new Error(`validation of ${challenge.domain} failed: ${describe(error)}`);
      });
    }),
  );
  await client.waitForValidStatus(order);
  const key = request.key ?? newKey(request.keyType);
  // A common name has at most 64 characters. Some devices still compare only that name.
  const commonName = domains.find((domain) => domain.length <= 64);
  const names = { ...(commonName === undefined ? {} : { commonName }), altNames: [...domains] };
  const [, signingRequest] = await acme.crypto.createCsr(names, key);
  return key + (await client.getCertificate(await client.finalizeOrder(order, signingRequest)));
}

async function prepare(
  client: acme.Client,
  authorization: acme.Authorization,
): Promise<{ readonly offer: acme.Authorization["challenges"][number]; readonly challenge: Challenge }> {
  const { value: domain } = authorization.identifier;
  // The name becomes an argument of `dns_command`.
  if (!request.domains.includes(domain) && !request.domains.includes(`*.${domain}`)) {
    throw new Error("the CA wants to validate a name that was not ordered");
  }
  const offer = authorization.challenges.find(({ type }) => type === request.challenge);
  if (offer === undefined) throw new Error(`the CA does not offer ${request.challenge} for ${domain}`);
  let response = await client.getChallengeKeyAuthorization(offer);
  if (request.challenge === "tls-alpn-01") {
    response = (await acme.crypto.createAlpnCertificate(authorization, response, newKey("ecdsa"))).join("\n");
  }
  return { offer, challenge: { domain, token: offer.token, response } };
}

try {
  port.postMessage({ ok: true, value: await runOrder() } satisfies CertificateReply);
} catch (error) {
  port.postMessage({ ok: false, error: describe(error).slice(0, 1000), retryAfter } satisfies CertificateReply);
}
