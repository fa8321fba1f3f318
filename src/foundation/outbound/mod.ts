/** Connections to other servers, shared by flows and authenticators: TLS options, secret references and SQL logins. */
export { type DatabaseLogin, databaseLogin, databaseProblem, type DatabaseSettings } from "./database-login.ts";
export { databasePassword, type DatabaseType } from "./database-url.ts";
export { missingLibraryText, missingPackage, missingPackageText, optionalLibrary } from "./installed-packages.ts";
/** @internal Left out of the published declarations, because its types need the optional `mysql2` package. */
export { connectMysql, mysqlLibrary, type MysqlSettings } from "./mysql-connection.ts";
export { mysqlSetupErrorOr } from "./mysql-errors.ts";
/** @internal Left out of the published declarations, because its types need the optional `pg` package. */
export { connectPostgresql, postgresqlLibrary } from "./postgresql-connection.ts";
export { postgresqlSetupErrorOr } from "./postgresql-errors.ts";
export { type SecretSources, withSecrets } from "./secrets.ts";
export { SetupError } from "./setup-error.ts";
export { readTls, type TlsSettings } from "./tls.ts";
