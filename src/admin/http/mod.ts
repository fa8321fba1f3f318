/**
 * The HTTP listener: /health, /metrics, the REST API and the dashboard. It depends on the broker; the broker does not
 * depend on it.
 */
export {
  type Admin,
  type AdminOptions,
  type LocalApi,
  problemsInAccounts,
  startAdmin,
  startJoiningAdmin,
  startJoiningLocalApi,
  startLocalApi,
} from "./admin.ts";
export { makeApiKey, readApiKeys } from "./auth/api-keys.ts";
export { apiReference } from "./document/api-reference.ts";
export { listAccounts } from "./files/account-changes.ts";
export type { ApiSchemas } from "./api-types.ts";
export type { ConfigChange, ConfigCheck, ConfigControl, ConfigRemark } from "./config-control.ts";
export { fieldsOf, type RuleFields, ruleWordsProblem } from "./files/rule-edits.ts";
export { parsePasswordList, parseUserList, secretsCsv, type UserListOptions } from "./files/user-csv.ts";
export type { Health } from "./health.ts";
export { isRole, type Role, roles } from "./auth/role.ts";
export type { BrokerOrigin } from "./routes/backup-routes.ts";
