// Checks credentials, and requests them from token endpoints. No error contains the text of a file or a response.
import type { RequestOptions } from "node:https";
import { HttpLimitError, sendHttpRequest, SetupError, systemClock, withSummary } from "../../sink.ts";

/** A SetupError whose message is safe for the log. */
export function credentialError(message: string): SetupError {
  return withSummary(new SetupError(message));
}

/**
 * Returns a credential without surrounding whitespace.
 * @throws SetupError if a header cannot carry it. The error of the HTTP client would quote the value.
 */
export function checkedToken(name: string, token: unknown): string {
  if (typeof token === "string" && /^[ -~]+$/.test(token.trim())) return token.trim();
  throw credentialError(`${name}: expected one line of printable ASCII characters`);
}

/** Returns the members of a JSON object; none if the text is not a JSON object. */
export function membersOf(text: string): Readonly<Record<string, unknown>> {
  try {
    return Object(JSON.parse(text)) as Record<string, unknown>;
  } catch {
    // The parser's message quotes the text.
    return {};
  }
}

/** A request for {@link requestCredential}. */
export interface CredentialRequest {
  /** The setting that holds `url`. */
  readonly name: string;
  readonly url: string;
  /** Default: GET. */
  readonly method?: "POST" | "PUT";
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
  /** TLS options. */
  readonly connection?: RequestOptions;
  readonly signal: AbortSignal;
  /** Error codes that may be reported if the response contains them, and whether they are temporary. */
  readonly codes?: Readonly<Record<string, "temporary" | "permanent">>;
}

/** Shorter than the default write timeout, so that a write can still use the previous credential. */
const timeoutMilliseconds = 10_000;
const responseBytesMax = 1_000_000;

/**
 * Returns the body of a successful response. Redirects are not followed.
 * @throws SetupError if the endpoint rejects the request; other errors are temporary
 */
export async function requestCredential({ name, url, codes = {}, ...request }: CredentialRequest): Promise<string> {
  const parsed = URL.parse(url);
  if (parsed === null || !/^https?:$/.test(parsed.protocol)) {
    throw credentialError(`${name}: expected an http:// or https:// address`);
  }
  const { status, body } = await sendHttpRequest({
    ...request,
    url: parsed,
    // Requests are rare, so no connection stays open.
    connection: { ...request.connection, agent: false },
    timeout: { clock: systemClock, milliseconds: timeoutMilliseconds },
    limit: { bytes: responseBytesMax, excess: "fail" },
  }).catch((error: unknown) => {
    throw error instanceof HttpLimitError ? withSummary(new Error(`${name}: ${error.message}`)) : error;
  });
  const text = new TextDecoder().decode(body);
  if (status >= 200 && status < 300) return text;
  const code = Object.keys(codes).find((one) => new RegExp(`[">]${one}["<]`).test(text));
  const detail = code === undefined ? "" : ` (${code})`;
  const message = `${name}: the request for credentials failed with HTTP ${status}${detail}`;
  const isTemporary = status >= 500 || status === 408 || status === 429 || codes[code ?? ""] === "temporary";
  throw isTemporary ? withSummary(new Error(message)) : credentialError(message);
}
