// Classifies the errors of a PostgreSQL server by their SQLSTATE.
import { SetupError } from "./setup-error.ts";

/**
 * SQLSTATE 28 is an authentication error, 3D and 3F an unknown database or schema, 42 a name, type or permission error.
 * Returns other errors unchanged.
 */
export function postgresqlSetupErrorOr(error: unknown): unknown {
  const isSetup = error instanceof Error && /^(?:28|3D|3F|42)...$/.test(postgresqlCodeOf(error));
  return isSetup ? new SetupError(error.message, { cause: error }) : error;
}

/** The SQLSTATE or Node.js code of an error, or an empty string. */
function postgresqlCodeOf(error: unknown): string {
  return error instanceof Error && "code" in error ? String(error.code) : "";
}
