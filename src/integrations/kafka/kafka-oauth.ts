// SASL OAUTHBEARER (RFC 7628) for Kafka, with a static token, a token file, or the client credentials grant.
import type * as KafkaLibrary from "@platformatic/kafka";
import { type Clock, readCredentialFile, readTls, type SinkKeys, tlsKey, type TlsSettings } from "../../sink.ts";
import { checkedToken, credentialError, membersOf, requestCredential } from "../requests/credential-input.ts";
import { type LoadedCredential, RefreshedCredential } from "../requests/refreshed-credential.ts";

/** The OAuth keys of a `kafka` connection. */
export interface OauthSettings {
  readonly oauth_token: string | null;
  readonly oauth_token_file: string | null;
  readonly oauth_token_url: string | null;
  readonly oauth_client_id: string | null;
  readonly oauth_client_secret: string | null;
  readonly oauth_scope: string | null;
  readonly oauth_tls: TlsSettings | null;
  readonly oauth_extensions: Readonly<Record<string, string>>;
}

const text = { type: ["string", "null"], default: null } as const;

/** The schema of {@link OauthSettings}. */
export const oauthKeys: SinkKeys = {
  oauth_token: { ...text, secret: true, description: "A static token, for OAUTHBEARER." },
  oauth_token_file: { ...text, description: "A file with the token. It is read for each authentication." },
  oauth_token_url: { ...text, secret: true, description: "Token endpoint, for the client credentials grant." },
  oauth_client_id: { ...text, description: "Client id at the token endpoint." },
  oauth_client_secret: { ...text, secret: true, description: "Client secret at the token endpoint." },
  oauth_scope: { ...text, description: "Scope to request." },
  oauth_tls: { ...tlsKey, description: "TLS settings for the token endpoint." },
  oauth_extensions: {
    type: "object",
    default: {},
    additionalProperties: { type: "string", description: "Value of the extension." },
    description: "SASL extensions, such as logicalCluster.",
  },
};

/** Returns what is wrong with the combination of keys, or null. */
export function oauthProblem(
  settings: OauthSettings & { readonly mechanism: string; readonly user: string | null },
): string | null {
  const isSet = (key: keyof OauthSettings): boolean =>
    key === "oauth_extensions" ? Object.keys(settings[key]).length > 0 : settings[key] !== null;
  if (settings.mechanism !== "OAUTHBEARER") {
    const unused = (Object.keys(oauthKeys) as (keyof OauthSettings)[]).find(isSet);
    return unused === undefined ? null : `${unused}: requires mechanism: OAUTHBEARER`;
  }
  if (settings.user !== null) return "user: not allowed with OAUTHBEARER, because the token identifies the user";
  if ((["oauth_token", "oauth_token_file", "oauth_token_url"] as const).filter(isSet).length !== 1) {
    return "mechanism: OAUTHBEARER requires exactly one of oauth_token, oauth_token_file and oauth_token_url";
  }
  if (isSet("oauth_token_url")) {
    const isComplete = isSet("oauth_client_id") && isSet("oauth_client_secret");
    return isComplete ? null : "oauth_token_url: requires oauth_client_id and oauth_client_secret";
  }
  const unused = (["oauth_client_id", "oauth_client_secret", "oauth_scope", "oauth_tls"] as const).find(isSet);
  return unused === undefined ? null : `${unused}: requires oauth_token_url`;
}

/** Returns the current token. @throws SetupError if an operator must fix the cause */
export type TokenSource = (signal: AbortSignal) => Promise<string>;

/** The token source of valid settings. */
export function tokenSourceOf(settings: OauthSettings, clock: Clock): TokenSource {
  const { oauth_token: token, oauth_token_file: file, oauth_token_url: url } = settings;
  if (url !== null) {
    const refreshed = new RefreshedCredential((signal) => requestToken(url, settings, signal), clock);
    return (signal) => refreshed.current(signal);
  }
  const read = (): string =>
    file === null
      ? checkedToken("oauth_token", token)
      : checkedToken("oauth_token_file", readCredentialFile("oauth_token_file", file));
  return () => Promise.resolve().then(read);
}

/** RFC 6749, section 5.2. */
const oauthErrors = {
  invalid_request: "permanent",
  invalid_client: "permanent",
  invalid_grant: "permanent",
  invalid_scope: "permanent",
  unauthorized_client: "permanent",
  unsupported_grant_type: "permanent",
  temporarily_unavailable: "temporary",
} as const;

/** RFC 6749, section 4.4. */
async function requestToken(
  url: string,
  { oauth_client_id: id, oauth_client_secret: secret, oauth_scope: scope, oauth_tls: tls }: OauthSettings,
  signal: AbortSignal,
): Promise<LoadedCredential<string>> {
  // Section 2.3.1: both parts are form-encoded.
  const login = [id, secret].map((part) => encodeURIComponent((part ?? "").toWellFormed())).join(":");
  const response = await requestCredential({
    name: "oauth_token_url",
    url,
    method: "POST",
    headers: {
      accept: "application/json",
      authorization: `Basic ${Buffer.from(login).toString("base64")}`,
      "content-type": "application/x-www-form-urlencoded",
    },
    body: new URLSearchParams({ grant_type: "client_credentials", ...(scope === null ? {} : { scope }) }).toString(),
    connection: tls === null ? {} : readTls(tls),
    codes: oauthErrors,
    signal,
  });
  const { access_token: token, expires_in: expiresIn } = membersOf(response);
  // Some providers send the number as a string.
  const seconds = Number(expiresIn);
  return {
    value: checkedToken("oauth_token_url: access_token in the response", token),
    lifetimeMilliseconds: seconds > 0 ? seconds * 1000 : null,
  };
}

/** A day. The library passes the session lifetime to a timer, which fires immediately above 2^31 milliseconds. */
const sessionMillisecondsMax = 86_400_000n;

/**
 * SASL options that use the current token for each connection, and for the reauthentication before a session ends.
 * Fetches the first token, because the library would report a failure of the token source as a connection failure.
 */
export async function oauthOptions(
  { saslOAuthBearer }: typeof KafkaLibrary,
  tokens: TokenSource,
  { extensions, signal }: { readonly extensions: Readonly<Record<string, string>>; readonly signal: AbortSignal },
): Promise<KafkaLibrary.SASLOptions> {
  await tokens(signal);
  const authenticate: KafkaLibrary.SASLCustomAuthenticator = (...[, connection, api, , , , callback]) => {
    const exchange = async (): Promise<KafkaLibrary.saslAuthenticateV2.SaslAuthenticateResponse> => {
      const response = await saslOAuthBearer.authenticate(api, connection, await tokens(signal), { ...extensions });
      // Kafka rejects a token with a challenge instead of an error code (RFC 7628, section 3.2.2).
      if (response.authBytes.length > 0) throw rejectionOf(response.authBytes.toString());
      const { sessionLifetimeMs: lifetime } = response;
      return { ...response, sessionLifetimeMs: lifetime > sessionMillisecondsMax ? sessionMillisecondsMax : lifetime };
    };
    exchange().then(
      (response) => process.nextTick(callback, null, response),
      (error: unknown) => process.nextTick(callback, error),
    );
  };
  return { mechanism: "OAUTHBEARER", authenticate };
}

function rejectionOf(challenge: string): Error {
  const isScope = membersOf(challenge)["status"] === "insufficient_scope";
  return credentialError(`Kafka rejected the OAuth token: ${isScope ? "insufficient scope" : "invalid or expired"}`);
}
