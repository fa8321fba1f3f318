// Classifies errors of sinks and sources as temporary or permanent, and describes them without leaking payloads.
import { attachedSummary, errorSummary } from "../../foundation/base/mod.ts";
import { SetupError } from "../../foundation/outbound/mod.ts";
import { serverErrorCode } from "./server-error-code.ts";

/** Why a sink or source is unavailable. */
export interface Problem {
  /** One sentence. It may quote payloads if the sink had received messages. */
  readonly text: string;
  /** The description without any text from the remote server: safe for the log and for viewers. */
  readonly summary: string;
  /** True if an operator must fix the cause, such as a wrong password, an expired certificate or a missing table. */
  readonly isPermanent: boolean;
}

const untrustedCa = "the server's certificate is not signed by a trusted CA; set tls.ca_file to trust another CA";

/** Node.js error codes for invalid server certificates. */
const certificateProblems: ReadonlyMap<string, string> = new Map([
  ["CERT_HAS_EXPIRED", "the server's certificate has expired"],
  ["CERT_NOT_YET_VALID", "the server's certificate is not valid yet, or the local clock is wrong"],
  ["CERT_REVOKED", "the server's certificate is revoked"],
  ["DEPTH_ZERO_SELF_SIGNED_CERT", untrustedCa],
  ["ERR_TLS_CERT_ALTNAME_INVALID", "the server's certificate does not match its host name"],
  ["SELF_SIGNED_CERT_IN_CHAIN", untrustedCa],
  ["UNABLE_TO_GET_ISSUER_CERT", untrustedCa],
  ["UNABLE_TO_GET_ISSUER_CERT_LOCALLY", untrustedCa],
  ["UNABLE_TO_VERIFY_LEAF_SIGNATURE", untrustedCa],
]);

/** The fields of a Node.js connection error. */
interface SystemError extends Error {
  readonly code?: unknown;
  readonly address?: string;
  readonly port?: number;
  readonly hostname?: string;
}

/** Describes an error from Node.js or from a client library, as the status of a flow does. */
export function problemOf(error: unknown): Problem {
  const errors = errorsIn(error);
  for (const one of errors) {
    if (one instanceof SetupError) return { text: one.message, summary: summaryOf(errors), isPermanent: true };
    const text = tlsProblem(one);
    if (text !== null) return { text, summary: text, isPermanent: true };
  }
  for (const one of errors) {
    const text = networkProblem(one);
    if (text !== null) return { text, summary: text, isPermanent: false };
  }
  const text = errors.find(({ message }) => message !== "")?.message ?? String(error);
  return { text, summary: summaryOf(errors), isPermanent: false };
}

/** Uses only codes and attached summaries, so an error from a new driver or library cannot leak its message. */
function summaryOf(errors: readonly Error[]): string {
  for (const error of errors) {
    const summary = attachedSummary(error) ?? tlsProblem(error) ?? networkProblem(error) ?? serverErrorCode(error);
    if (summary !== null) return summary;
  }
  return errorSummary(errors.at(-1));
}

const unreachableCodes: ReadonlySet<unknown> = new Set([
  "ECONNREFUSED",
  "ENOTFOUND",
  "EAI_AGAIN",
  "EHOSTUNREACH",
  "ENETUNREACH",
]);

/** Returns true if the server was never reached, so that no message can be the cause of the error. */
export function isUnreachable(error: unknown): boolean {
  return errorsIn(error).some((each) => unreachableCodes.has(each.code) || tlsProblem(each) !== null);
}

/** The error and its nested causes, outermost first. */
function errorsIn(error: unknown): readonly SystemError[] {
  const found = new Set<SystemError>();
  const visit = (one: unknown): void => {
    if (!(one instanceof Error) || found.has(one)) return;
    found.add(one);
    if (one instanceof AggregateError) one.errors.forEach(visit);
    visit(one.cause);
  };
  visit(error);
  return [...found];
}

function tlsProblem({ code, message }: SystemError): string | null {
  if (typeof code !== "string") return null;
  const known = certificateProblems.get(code);
  if (known !== undefined) return known;
  // OpenSSL uses this prefix for alerts from the peer.
  if (/^ERR_SSL_.*ALERT/.test(code))
    return `the server rejected the TLS handshake or the client certificate (${code.slice(8).toLowerCase()})`;
  if (code.startsWith("ERR_SSL_") || code === "EPROTO")
    return `TLS protocol error; the port may not use TLS: ${message}`;
  return null;
}

function networkProblem({ code, address, port, hostname }: SystemError): string | null {
  const endpoint = address === undefined ? "the server" : `${address}${port === undefined ? "" : `:${port}`}`;
  switch (code) {
    case "ECONNREFUSED":
      return `${endpoint} refused the connection`;
    case "ENOTFOUND":
      return `host ${hostname ?? ""} not found`;
    case "EAI_AGAIN":
      return `temporary DNS failure for ${hostname ?? ""}`;
    case "EHOSTUNREACH":
    case "ENETUNREACH":
    case "ETIMEDOUT":
      return `${endpoint} is unreachable`;
    case "ECONNRESET":
    case "EPIPE":
      return "the server reset the connection";
    default:
      return null;
  }
}
