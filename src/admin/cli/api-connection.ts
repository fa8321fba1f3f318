// HTTP API client for the CLI: resolves the URL, key and CA, sends requests, and reads lists and streams.

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { type Command, Option } from "commander";
import { AkasaError, errorDetail, systemReason, withoutUrlCredentials } from "../../foundation/base/mod.ts";
import { UnconfirmedError } from "./confirm.ts";
import { ExitCode } from "./exit-code.ts";
import { fetchLocal, findLocalBroker, type LocalBroker, localDirectories } from "./local-broker.ts";
import { warnOfUnapplied } from "./output/warn-of-unapplied.ts";
import { readWholeText } from "./read-text-file.ts";
import { CommandError } from "./report-error.ts";
import { readContext, type SavedContext } from "./saved-context.ts";
import { safeText } from "./safe-text.ts";

/** The options of all commands that call the HTTP API. */
export interface ApiOptions {
  readonly url?: string;
  readonly key?: string;
  /** PEM file with CAs that are trusted in addition to the system's. */
  readonly cafile?: string;
  /** The data directory of a broker on this machine. */
  readonly dataDir?: string;
  /** Print JSON, one line for each item. */
  readonly json?: boolean;
  /** Only for commands with {@link addTenantOptions}. */
  readonly tenant?: string;
}

/** Adds the options of all commands that call the HTTP API. */
export function addApiOptions(command: Command): Command {
  return command
    .hook("preAction", (given) => trust(given.opts<ApiOptions>()))
    .addOption(
      new Option(
        "--url <url>",
        `URL of the broker's HTTP listener (default: the saved context, or the local broker)`,
      ).env("AKASA_API_URL"),
    )
    .addOption(new Option("--key <key>", "API key, created with akasa api-keys create").env("AKASA_API_KEY"))
    .addOption(
      new Option("--cafile <file>", "PEM file with additional CA certificates for https").env("AKASA_API_CAFILE"),
    )
    .option("--data-dir <folder>", "data directory of the local broker, if it is not found automatically")
    .option("--json", "print JSON");
}

/** Like {@link addApiOptions}, for commands on clients and messages, which can be in a tenant. */
export function addTenantOptions(command: Command): Command {
  return addApiOptions(command.option("--tenant <name>", "the tenant of the clients and topics"));
}

/** The name of a client or topic for display, followed by its tenant if it has one. */
export function nameWithTenant(name: string, tenant: string | undefined): string {
  return safeText(tenant === undefined ? name : `${name} (tenant ${tenant})`);
}

/** A file as the body of a request. */
export interface RequestBody {
  readonly type: string;
  readonly content: Uint8Array<ArrayBuffer>;
}

const defaultUrl = "http://127.0.0.1:8881";

/** A request to the API. */
export interface ApiRequest {
  /** Default: GET. */
  readonly method?: string;
  /** The body, as JSON. */
  readonly json?: unknown;
  /** The body, if it is a file. */
  readonly file?: RequestBody;
  /** Preconditions such as `if-match`. */
  readonly headers?: Readonly<Record<string, string>>;
}

/**
 * Resolves the broker's URL and key. A saved key is sent only to the URL that it was saved with.
 * @throws CommandError without a key; AkasaError if the saved context is unreadable
 */
export function contextOf({ url: wanted, key: given, cafile }: ApiOptions): SavedContext {
  const saved = given === undefined || wanted === undefined ? readContext() : contextIfAny();
  const url = wanted ?? saved?.url ?? defaultUrl;
  const key = given ?? (saved?.url === url ? saved.key : undefined);
  if (key === undefined) {
    throw new CommandError(
      ExitCode.usage,
      "an API key is required: set AKASA_API_KEY or --key, or save one with akasa context. " +
        "To get one, run akasa api-keys create NAME --role admin on the broker's machine",
    );
  }
  const caFile = cafile ?? (saved?.url === url ? saved.cafile : undefined);
  return { url, key, ...(caFile === undefined ? {} : { cafile: caFile }) };
}

/**
 * Selects the broker of a command: by its options, by the saved context, or else the broker on this machine.
 * @throws CommandError if there is none; AkasaError if the saved context or the key file is unreadable
 */
export function targetOf(options: ApiOptions): SavedContext | LocalBroker {
  const { url, key, dataDir } = options;
  if (dataDir === undefined && ((url ?? key) !== undefined || readContext() !== null)) return contextOf(options);
  return localBrokerOf(dataDir);
}

/** @throws CommandError if no broker runs on this machine; AkasaError if its key file is unreadable */
export function localBrokerOf(dataDir: string | undefined): LocalBroker {
  const local = findLocalBroker(dataDir);
  if (local !== null) return local;
  throw new CommandError(
    ExitCode.usage,
    `no running broker was found in ${localDirectories(dataDir).join(" or ")}; name its data directory with ` +
      "--data-dir. A broker that is still starting takes no commands; its log shows the progress. " +
      "For any other broker an API key is required: set AKASA_API_KEY or --key, or save one with akasa context",
  );
}

/** Returns the saved context, or null if it is missing or unreadable. */
function contextIfAny(): SavedContext | null {
  try {
    return readContext();
  } catch {
    // contextOf reports the error if the command needs the context.
    return null;
  }
}

/** Trusts the CA from the options or from the saved context. */
function trust(options: ApiOptions): void {
  const saved = options.cafile === undefined ? contextIfAny() : null;
  const cafile = options.cafile ?? (saved?.url === (options.url ?? saved?.url) ? saved?.cafile : undefined);
  if (cafile === undefined) return;
  try {
    setDefaultCACertificates([...getCACertificates("default"), readWholeText(cafile)]);
  } catch (error) {
    if (error instanceof AkasaError) throw error;
    throw new CommandError(ExitCode.usage, `--cafile ${cafile}: expected PEM with a certificate`);
  }
}

/**
 * Sends a request to the API.
 * @param path below /api/v1
 * @throws AkasaError `broker_unreachable`; CommandError for an error response
 */
export async function callApi(
  options: ApiOptions,
  path: string,
  { method = "GET", json, file, headers: more }: ApiRequest = {},
): Promise<Response> {
  const target = targetOf(options);
  const address = apiAddress("url" in target ? target.url : "http://localhost", path);
  if (options.tenant !== undefined) address.searchParams.set("tenant", options.tenant);
  let response: Response;
  try {
    const type = json === undefined ? file?.type : "application/json";
    const headers = {
      ...more,
      ...("url" in target ? { authorization: `Bearer ${target.key}` } : {}),
      ...(type === undefined ? {} : { "content-type": type }),
    };
    const body = json === undefined ? file?.content : JSON.stringify(json);
    const request = { method, headers, ...(body === undefined ? {} : { body }) };
    response = await ("url" in target ? fetch(address, request) : fetchLocal(target, address, request));
  } catch (error) {
    throw unreachable("url" in target ? address.origin : target.dataDirectory, error);
  }
  warnOfUnapplied(response.headers.get("akasa-unapplied-nodes") ?? "");
  if (response.ok) return response;
  throw await errorOf(response);
}

/** A file as the body of a request. @throws AkasaError `file_unreadable` */
export function readBody(file: string): RequestBody {
  try {
    return { type: "application/octet-stream", content: Uint8Array.from(readFileSync(file)) };
  } catch (error) {
    throw new AkasaError("file_unreadable", `${file}: cannot be read (${systemReason(error)})`, { cause: error });
  }
}

/** Reports that a rule or flow was updated. */
export function printUpdated(name: string, { json }: ApiOptions): void {
  if (json !== true) process.stdout.write(`${safeText(name)} updated\n`);
}

/** Names the broker in an error about a response. A response from the local broker has no URL. */
export function originOf(url: string): string {
  return URL.parse(url)?.origin ?? "the local broker";
}

/** The error for a connection that failed before or during the response. */
export function unreachable(broker: string, error: unknown): AkasaError {
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
  const reason = errorDetail(cause);
  return new AkasaError("broker_unreachable", withoutUrlCredentials(`${broker}: ${reason}`), { cause: error });
}

function apiAddress(url: string, path: string): URL {
  if (!URL.canParse(url) || !/^https?:/.test(url)) {
    throw new CommandError(
      ExitCode.usage,
      `--url "${withoutUrlCredentials(url)}": expected a URL such as http://127.0.0.1:8881`,
    );
  }
  return new URL(`${url.replace(/\/+$/, "")}/api/v1${path}`);
}

async function errorOf(response: Response): Promise<CommandError> {
  const text = await response.text();
  if (!(response.headers.get("content-type") ?? "").startsWith("application/problem+json")) {
    return new CommandError(
      ExitCode.failure,
      `the broker has no API here (status ${response.status}): does listeners.http.keys_file name a file?`,
    );
  }
  const { type, status, detail } = JSON.parse(text) as { type?: string; status?: number; detail: string };
  if (status === 400) return new InvalidRequestError(ExitCode.failure, detail);
  return type?.endsWith("#needs-confirmation") === true
    ? new UnconfirmedError(detail)
    : new CommandError(ExitCode.failure, detail);
}

/** The broker has rejected the arguments of a request. */
export class InvalidRequestError extends CommandError {}

/** Iterates over a paginated list. */
export async function* listItems<Item>(
  options: ApiOptions,
  path: string,
  query: Readonly<Record<string, string | undefined>>,
): AsyncGenerator<Item> {
  const search = new URLSearchParams({ limit: "500" });
  for (const [name, value] of Object.entries(query)) if (value !== undefined) search.set(name, value);
  for (;;) {
    const response = await callApi(options, `${path}?${search.toString()}`);
    const page = (await response.json()) as { readonly items: readonly Item[]; readonly next: string | null };
    yield* page.items;
    if (page.next === null) return;
    search.set("after", page.next);
  }
}

/** Prints the broker's CSV output, in which client-chosen names cannot become spreadsheet formulas. */
export async function printCsv(
  options: ApiOptions,
  path: string,
  query: Readonly<Record<string, string | undefined>>,
): Promise<void> {
  const search = new URLSearchParams({ download: "csv" });
  for (const [name, value] of Object.entries(query)) if (value !== undefined) search.set(name, value);
  const { body, url } = await callApi(options, `${path}?${search.toString()}`);
  try {
    for await (const bytes of body ?? []) if (!process.stdout.write(bytes)) await once(process.stdout, "drain");
  } catch (error) {
    throw unreachable(originOf(url), error);
  }
}

/**
 * Streams a response as text.
 * @throws AkasaError `broker_unreachable` if the response is cut off
 */
export async function* readChunks({ body, url }: Response): AsyncGenerator<string> {
  if (body === null) return;
  try {
    yield* body.pipeThrough(new TextDecoderStream());
  } catch (error) {
    throw unreachable(originOf(url), error);
  }
}
