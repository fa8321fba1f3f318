// Classifies the errors of MySQL, MariaDB and their client library.
import { SetupError } from "./setup-error.ts";

/** Per-user connection and query limits. They are temporary, although their SQLSTATE suggests a setup error. */
const userLimitErrors: ReadonlySet<number> = new Set([1203, 1226]);

/**
 * Setup errors without a specific SQLSTATE class: host blocked or not allowed (1129, 1130), no default value (1364).
 */
const setupErrors: ReadonlySet<number> = new Set([1129, 1130, 1364]);

/** SQLSTATE 28 is an authentication error, 42 an unknown name or a missing permission. */
export function mysqlSetupErrorOr(error: unknown): unknown {
  if (!(error instanceof Error)) return error;
  const { sqlState = "", code, syscall } = error as { sqlState?: string; code?: string; syscall?: string };
  // The library replaces the certificate error code with its own.
  const isTlsError = /^HANDSHAKE_(?:SSL_ERROR|NO_SSL_SUPPORT)$/.test(code ?? "") && syscall === undefined;
  if (isTlsError) return new SetupError(`TLS handshake failed: ${error.message}${tlsAdvice(error)}`, { cause: error });
  const problem = loginProblem(error, code ?? "");
  if (problem !== null) return new SetupError(problem, { cause: error });
  if (mysqlNumberOf(error) === 3159) return new SetupError("the server requires TLS; set tls", { cause: error });
  const isSetup = /^(?:28|42)/.test(sqlState) && !userLimitErrors.has(mysqlNumberOf(error));
  return isSetup || setupErrors.has(mysqlNumberOf(error)) ? new SetupError(error.message, { cause: error }) : error;
}

/** The server's error number, or 0. */
function mysqlNumberOf(error: unknown): number {
  return error instanceof Error && "errno" in error ? Number(error.errno) : 0;
}

function tlsAdvice({ message }: Error): string {
  if (message.includes("does not match certificate")) {
    return "; set tls.server_name, or `tls.verify_hostname: false` for the certificate that MySQL generates";
  }
  return /self.signed|unable to (?:get|verify)/.test(message) ? "; set tls.ca_file to the server's CA" : "";
}

/** Explains the library's refusals to expose the password in terms of the connection's keys. */
function loginProblem({ message }: Error, code: string): string | null {
  if (code === "MYSQL_CLEAR_PASSWORD_NOT_ENABLED") {
    return "the server asks for the password in clear text (mysql_clear_password), which is not supported";
  }
  // The library replaces the code of an error from an authentication plugin, but not for every plugin.
  if (code !== "AUTH_SWITCH_PLUGIN_ERROR" && code !== "PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED") return null;
  if (!message.includes("RSA public key")) return `authentication failed: ${message}`;
  return (
    "the server needs the password, and the connection is not encrypted; set tls or server_public_key_file, " +
    "or `allow_public_key_retrieval: true` on a trusted network"
  );
}
