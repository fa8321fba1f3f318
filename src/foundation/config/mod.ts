/**
 * Builds a frozen, validated configuration from a file and the environment. One schema defines types, defaults and
 * docs.
 */
export { addressMatcher, matchAddresses, parseAddressRange } from "./address-range.ts";
export { boundAddresses, isLocal, type ListenerAddress, parseListenerAddress } from "./address.ts";
export {
  acmeAddressOf,
  acmeChallengeOf,
  type AcmeChallengeType,
  acmeDomainsOf,
  acmeFilesOf,
  listenerOnAcmePort,
} from "./acme.ts";
export { clusterCaFolderOf, clusterTlsOf, usesClusterCa } from "./cluster-ca.ts";
export { deviceCaFolderOf, deviceListsIn, mutualTlsKeysOf } from "./device-ca.ts";
export type {
  AcmeConfig,
  ChangedConfig,
  ClusterConfig,
  AuthenticatorConfig,
  Config,
  ConfigSettings,
  HookReference,
  HttpListenerConfig,
  ListenerLimitsConfig,
  PlainListenerConfig,
  QueueConfig,
  RulesConfig,
  StreamConfig,
  TenantQuotasConfig,
  WebSocketListenerConfig,
} from "./config.ts";
export { type NamedAuthenticator, namedAuthenticators } from "./authenticators.ts";
export { readYaml } from "./yaml-source.ts";
export {
  etcdUrls,
  memberOf,
  memberPortsProblem,
  type NodeAddress,
  nodeName,
  parseNodeAddress,
} from "./cluster-addresses.ts";
export { databaseKeys, databaseTlsKey, mysqlConnectionKeys, tlsKey } from "./connection-keys.ts";
export { changedKeys } from "./changed-keys.ts";
export {
  type AcmeFiles,
  type ClientListener,
  clientListeners,
  ruleConfigsOf,
  tlsConfigOf,
  tlsListeners,
} from "./listeners.ts";
export { isHeapExhausted, memoryBudget, memoryNeededFor, memoryWarning } from "./memory-budget.ts";
export { type ShardBudget, shardBudget } from "./memory-defaults.ts";
export { isMapping, withDefaults } from "./defaults.ts";
export { patchYaml } from "./patch-yaml.ts";
export { pendingRenamesPathOf } from "./pending-renames-path.ts";
export {
  allHooksOf,
  isWebAssembly,
  type ModuleOption,
  moduleFileProblem,
  moduleOptions,
  modulePathOf,
  ruleFilesIn,
  ruleReferenceOf,
} from "./rule-directory.ts";
export {
  isSection,
  itemOf,
  keyAt,
  type KeySchema,
  type KeySchemas,
  quantityUnitOf,
  section,
  sentence,
} from "./key-schema.ts";
export {
  type ConfigSource,
  completeConfig,
  securityWarnings,
  settingsWarnings,
  configValuesOf,
  createConfig,
  defaultConfig,
  type FileDraft,
  inspectConfig,
  loadConfig,
  type LoadedConfig,
  readSettingsFile,
  settingsError,
} from "./load-config.ts";
export type { ConfigWarning } from "./warnings.ts";
export { durabilityLevels } from "./durability.ts";
export {
  destinationFilterProblem,
  destinationFilters,
  destinationNameProblem,
  destinationsMax,
  destinationsOf,
  queueDefinition,
  queueKeys,
  streamDefinition,
  streamKeys,
} from "./stream-keys.ts";
export {
  accessVersionFileOf,
  createManagedFiles,
  hasManagedFiles,
  managedFolder,
  markStandalone,
  newFilesMarkerOf,
  standaloneMarkerOf,
  suspensionsFileOf,
} from "./managed-files.ts";
export {
  configFileReferences,
  connectionFileReferences,
  type FileReference,
  referenceAt,
  stringsIn,
} from "./file-references.ts";
export { variableOf, variables, withEnvironment } from "./environment.ts";
export { expectation } from "./expectation.ts";
export { dotted } from "./problem.ts";
export { chapters, configSchema } from "./schema.ts";
export { installed, inWorkingDirectory, isPackagedFile } from "./default-paths.ts";
export { keyPaths, schemaProblems, valueAt } from "./validate.ts";
export { withPathsRelativeTo } from "./relative-paths.ts";
export { modelFileProblem, modelFormatOf, savedModelProblem } from "./model-file.ts";
export { type KnownListeners, protocolExplainer } from "./wrong-protocol.ts";
export { type CallOutConfig, callOutOf } from "./call-out.ts";
export { closingSeconds } from "./cluster-keys.ts";
