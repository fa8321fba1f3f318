import { createHash, getFips } from "node:crypto";
import { crc32, gzipSync } from "node:zlib";
import { AwsV4Signer } from "aws4fetch";
import {
  defaultDocument,
  expressionKey,
  type FlowRow,
  plainValue,
  Redactor,
  RetryLater,
  SetupError,
  type SinkDriver,
  type SinkOf,
  type SinkRefusal,
  systemClock,
  tlsKey,
  type TlsSettings,
  withSummary,
} from "../../sink.ts";
import { withPath } from "../requests/endpoint-url.ts";
import { errorOf, type SinkResponse, RowsSender } from "../requests/http-request.ts";
import type { RefreshedCredential } from "../requests/refreshed-credential.ts";
import {
  type AwsCredentials,
  credentialKeys,
  type CredentialSettings,
  credentialsOf,
  credentialsProblem,
} from "./s3-credentials.ts";

/** The `s3` section of a connection. */
interface S3Settings extends CredentialSettings {
  readonly url: string;
  readonly region: string;
  readonly checksum: "md5" | "crc32" | "sha256" | "none";
  readonly tls: TlsSettings | null;
}

interface S3Target {
  readonly prefix: string | null;
  readonly line: string;
  readonly gzip: boolean;
}

/** The sink for S3-compatible object stores. Each batch becomes one object of newline-delimited JSON. */
export const s3: SinkOf<S3Settings, S3Target> = {
  connectionKeys: {
    url: {
      type: "string",
      pattern: "^https?://",
      expects: "an http:// or https:// address",
      secret: true,
      description: "Address of the bucket: https://minio.example.org/readings",
    },
    region: { type: "string", default: "us-east-1", description: "Region of the bucket." },
    ...credentialKeys,
    checksum: {
      enum: ["md5", "crc32", "sha256", "none"],
      default: "md5",
      description: "Checksum that the store verifies. Buckets with Object Lock require a checksum.",
    },
    tls: tlsKey,
  },
  connectionProblem: credentialsProblem,
  targetKeys: {
    prefix: {
      type: ["string", "null"],
      default: null,
      description: "Prefix of object keys. null: the flow's name and a slash.",
    },
    line: {
      ...expressionKey,
      default: defaultDocument,
      description: "Expression for each line.",
    },
    gzip: { type: "boolean", default: true, description: "Compress the objects." },
  },
  expressions: ({ line }) => ({ line }),
  open: ({ flow, connection, target }) => {
    const { prefix, gzip } = target;
    const names = { prefix: prefix ?? `${flow}/`, gzip };
    // URL normalization would resolve these segments, which could leave the bucket.
    if (/(?:^|\/)\.\.?\//.test(names.prefix)) {
      return Promise.reject(new SetupError(`to.prefix: must not contain . or .. segments, got ${names.prefix}`));
    }
    return Promise.resolve(new S3Driver(new Bucket(connection), names));
  },
  async test({ connection, signal }) {
    const bucket = new Bucket(connection);
    try {
      await bucket.test(signal);
    } finally {
      bucket.close();
    }
  },
};

class S3Driver implements SinkDriver {
  readonly #bucket: Bucket;
  readonly #names: { readonly prefix: string; readonly gzip: boolean };

  constructor(bucket: Bucket, names: { readonly prefix: string; readonly gzip: boolean }) {
    this.#bucket = bucket;
    this.#names = names;
  }

  async write(rows: readonly FlowRow[], signal: AbortSignal): Promise<readonly SinkRefusal[]> {
    const [first] = rows;
    if (first === undefined) return [];
    const { prefix, gzip } = this.#names;
    const text = Buffer.from(rows.map((row) => `${JSON.stringify(plainValue(row.values["line"]))}\n`).join(""));
    // Named after the first message, so that a retried batch replaces the object even if it now has more messages.
    const day = new Date(first.receivedAt).toISOString().slice(0, 10).replaceAll("-", "/");
    const number = String(first.id).padStart(16, "0");
    await this.#bucket.put(
      `${prefix}${day}/${number}.ndjson${gzip ? ".gz" : ""}`,
      gzip ? gzipSync(text) : text,
      signal,
    );
    return [];
  }

  close(): void {
    this.#bucket.close();
  }
}

/** A bucket client that signs its requests with AWS Signature Version 4. */
class Bucket {
  readonly #settings: S3Settings;
  readonly #url: URL;
  readonly #sender: RowsSender;
  readonly #credentials: RefreshedCredential<AwsCredentials>;
  /** The signer's cache of the signing key, which takes four HMACs to derive. */
  readonly #signingKeys = new Map<string, ArrayBuffer>();

  constructor(settings: S3Settings) {
    this.#settings = settings;
    this.#url = new URL(settings.url);
    this.#sender = new RowsSender(this.#url, settings.tls);
    this.#credentials = credentialsOf(settings, { env: process.env, clock: systemClock });
  }

  async put(name: string, body: Uint8Array, signal: AbortSignal): Promise<void> {
    const path = name.split("/").map(encodeURIComponent).join("/");
    const response = await this.#request({ method: "PUT", url: withPath(this.#url, `/${path}`), body, signal });
    const error = responseError(response);
    if (error !== null) throw error;
  }

  /** Requests an empty object listing. AccessDenied counts as success, because a writer needs no list permission. */
  async test(signal: AbortSignal): Promise<void> {
    const url = withPath(this.#url, "");
    url.searchParams.set("list-type", "2");
    url.searchParams.set("max-keys", "0");
    const response = await this.#request({ method: "GET", url, body: Buffer.alloc(0), signal });
    const error = codeIn(response) === "AccessDenied" ? null : responseError(response);
    if (error !== null) throw error;
  }

  close(): void {
    this.#sender.close();
  }

  async #request(request: {
    readonly method: "GET" | "PUT";
    readonly url: URL;
    readonly body: Uint8Array;
    readonly signal: AbortSignal;
  }): Promise<SinkResponse> {
    const { method, url, body, signal } = request;
    const { region, checksum } = this.#settings;
    const credentials = await this.#credentials.current(signal);
    const sha256 = createHash("sha256").update(body).digest();
    const headers = {
      "x-amz-content-sha256": sha256.toString("hex"),
      ...(method === "PUT" ? checksumHeaders(checksum, body, sha256) : {}),
    };
    // The key changes each day, and with the credentials.
    const cache = this.#signingKeys;
    if (cache.size > 1) cache.clear();
    const signer = new AwsV4Signer({ method, url: url.href, headers, ...credentials, region, service: "s3", cache });
    const signed = await signer.sign();
    const sent = { method, url: signed.url, headers: Object.fromEntries(signed.headers), body, signal };
    return withoutCredentials(await this.#sender.ask(sent), credentials);
  }
}

/** `Content-MD5` is the only checksum that all stores understand. */
function checksumHeaders(kind: S3Settings["checksum"], body: Uint8Array, sha256: Buffer): Record<string, string> {
  if (kind === "none") return {};
  if (kind === "crc32") {
    const checksum = Buffer.alloc(4);
    checksum.writeUInt32BE(crc32(body));
    return { "x-amz-checksum-crc32": checksum.toString("base64") };
  }
  // OpenSSL has no MD5 in FIPS mode.
  if (kind === "sha256" || getFips() === 1) return { "x-amz-checksum-sha256": sha256.toString("base64") };
  return { "content-md5": createHash("md5").update(body).digest("base64") };
}

/** Error responses echo the session token, and the flow knows only the secrets in the connection file. */
function withoutCredentials(response: SinkResponse, { secretAccessKey, sessionToken }: AwsCredentials): SinkResponse {
  if (response.text === "") return response;
  const redactor = new Redactor();
  redactor.add(secretAccessKey);
  redactor.add(sessionToken ?? "");
  return { ...response, text: redactor.redact(response.text) };
}

/** Extracts the code from an XML error: `<Error><Code>NoSuchBucket</Code><Message>...`. */
function codeIn({ text }: SinkResponse): string {
  return /<Code>(\w+)<\/Code>/.exec(text)?.[1] ?? "";
}

/** Error codes that a retry can resolve, although their status is 4xx. A retry loads the credentials again. */
const temporaryCodes: ReadonlySet<string> = new Set([
  "BadDigest",
  "ConditionalRequestConflict",
  "ExpiredToken",
  "IncompleteBody",
  "OperationAborted",
  "RequestTimeout",
  "SlowDown",
  "TokenRefreshRequired",
  "XAmzContentChecksumMismatch",
  "XAmzContentSHA256Mismatch",
]);

/** Request Timeout, Conflict, Locked, Too Early, Too Many Requests, and the status of a proxy that gave up. */
const temporaryStatuses: ReadonlySet<number> = new Set([408, 409, 423, 425, 429, 499]);

/** A store accepts any content, so a rejection is temporary or a setup error, and never a data error. */
function responseError(response: SinkResponse): Error | null {
  const error = errorOf(response);
  if (error === null || response.status >= 500 || error instanceof RetryLater) return error;
  if (temporaryStatuses.has(response.status)) return error;
  const code = codeIn(response);
  if (code === "") return new SetupError(error.message, { cause: error });
  const message = `${code}: ${/<Message>([^<]*)<\/Message>/.exec(response.text)?.[1] ?? ""}`;
  const summary = /^(?:[A-Z]+[a-z]+){2,8}$/.test(code)
    ? `${code} (HTTP ${response.status})`
    : `HTTP ${response.status}`;
  return withSummary(temporaryCodes.has(code) ? new Error(message) : new SetupError(message), summary);
}
