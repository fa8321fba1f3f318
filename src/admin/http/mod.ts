/**
 * The HTTP listener: /health, /metrics, the REST API and the dashboard. It depends on the broker; the broker does not
 * depend on it.
 */
export {
  type Admin,
  type LocalApi,
  problemsInAccounts,
  startAdmin,
  startJoiningAdmin,
  startJoiningLocalApi,
  startLocalApi,
} from "./admin.ts";
export { makeApiKey, readApiKeys } from "./auth/api-keys.ts";
export { completeRenames, type RenameDependencies } from "./definitions/flow-rename.ts";
export type { pendingRenamesId } from "./definitions/pending-renames.ts";
export { apiReference } from "./document/api-reference.ts";
export { listAccounts } from "./files/account-changes.ts";
export type { ApiSchemas } from "./api-types.ts";
export type { ConfigChange, ConfigCheck, ConfigControl } from "./config-control.ts";
export { fieldsOf, type RuleFields, ruleWordsProblem } from "./files/rule-edits.ts";
export {
  parsePasswordList,
  parseTable,
  parseUserList,
  secretsCsv,
  type UserListOptions,
  type UserWithPassword,
} from "./files/user-csv.ts";
export { type Role, roles } from "./auth/role.ts";
export type { BrokerOrigin } from "./routes/backup-routes.ts";
export { changedFileOf } from "./files/cluster-changes.ts";
export { fileChanges } from "./files/file-changes.ts";
export { Problem } from "./problem.ts";
export type { RegisteredUser } from "./register/register-files.ts";
export type { CredentialPlan } from "./register/credential-plans.ts";
export { noSources, type RegisterSources, registerSourcesOf, sourcesBeside } from "./register/register-sources.ts";
export {
  type GivenRevocation,
  placeUsers,
  type Register,
  removeAccess,
  revokeAccess,
  type RevokedAccess,
} from "./register/remove-access.ts";
export type { JoinPlan } from "./join/join-plan.ts";
export {
  joinAddressOf,
  type JoinOffer,
  type JoinRequest,
  type JoinStep,
  type JoinToken,
  parseJoinToken,
} from "./join/join-protocol.ts";
export { serveJoins } from "./join/join-server.ts";
