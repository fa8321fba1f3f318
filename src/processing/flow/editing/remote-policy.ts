// Decides what a flow or connection may do if it comes from the API or from another node instead of a local file. Such
// a definition must not use files, variables or credentials that the configuration has not offered, and must not send
// an existing secret to another server. Every route that saves, tests or previews a definition calls this module.
import { realpathSync } from "node:fs";
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { AkasaError } from "../../../foundation/base/mod.ts";
import { type Config, withDefaults } from "../../../foundation/config/mod.ts";
import { protoFilesOf } from "../../rules/mod.ts";
import type { ConnectionDefinition, FlowDefinition, Settings } from "../definition/flow-definition.ts";
import { isStagedModel } from "../definition/flow-documents.ts";
import { connectionSchema } from "../sinks/mod.ts";
import { protoProblemOf } from "../steps/decode-step.ts";
import { leavesOf } from "./connection-values.ts";
import { hostsOf, isCredentialKey, type LocalResource, localResourcesOf } from "./local-resources.ts";

/** The part of the configuration that the policy depends on. */
export interface RemotePolicy {
  /** The flows directory, against which relative paths are resolved. */
  readonly directory: string;
  readonly offers: Config["api_offers"];
}

/** The keys that affect neither where a secret goes nor how it is protected. All other keys are the destination. */
const tuningKeys: ReadonlySet<string> = new Set([
  "gzip",
  "compression",
  "checksum",
  "keep_alive",
  "clean_session",
  "session_expiry",
  "max_inflight",
  "round_robin",
  "try_private",
  "send_retained",
  "notifications",
  "notifications_local_only",
  "notification_topic",
  "client_id",
  "remote_client_id",
  "version",
  "read_environment",
]);

/** The first dotted key in which two connection files differ in their destination, or null. */
export function changedDestination(before: Settings, after: Settings): string | null {
  const [one, other] = [before, after].map((values) => {
    const leaves = leavesOf(withDefaults(connectionSchema(), values)).filter(
      ({ path: [, ...key] }) => !tuningKeys.has(key[0] ?? "") && !isCredentialKey(key),
    );
    return new Map(leaves.map(({ path, value }) => [path.join("."), value]));
  }) as [Map<string, unknown>, Map<string, unknown>];
  return [...other.keys(), ...one.keys()].find((key) => one.get(key) !== other.get(key)) ?? null;
}

/**
 * Rejects a connection that keeps a secret although its destination changes.
 * @param kept the keys whose secrets the caller has not supplied
 * @throws AkasaError `config_invalid`
 */
export function checkKeptSecrets(kept: readonly string[], before: Settings, after: Settings): void {
  const changed = kept.length === 0 ? null : changedDestination(before, after);
  if (changed === null) return;
  const reason = `enter it again, because ${changed} has changed; a stored secret is never sent to a new destination`;
  throw refusal(kept.map((key) => `${key}: ${reason}`));
}

/**
 * Rejects a connection that uses a local resource, unless `api_offers` offers it, or the current file already uses it
 * in the same way. The result does not depend on whether a file or variable exists.
 * @param before null if the connection is new or its file is invalid
 * @throws AkasaError `config_invalid`
 */
export function checkLocalResources(
  after: ConnectionDefinition,
  before: ConnectionDefinition | null,
  policy: RemotePolicy,
): void {
  const valuesOf = ({ system, settings }: ConnectionDefinition): Settings => ({ [system]: settings });
  const isSameDestination = before !== null && changedDestination(valuesOf(before), valuesOf(after)) === null;
  const known = before === null ? [] : localResourcesOf(before);
  const hosts = hostsOf(after);
  const problems = localResourcesOf(after).flatMap((resource) => {
    const isKnown = known.some((other) => isDeepStrictEqual(other, resource));
    if ((isKnown && (isSameDestination || !resource.isCredential)) || isOffered(resource, hosts, policy)) return [];
    return [`${resource.key}: ${adviceFor(resource, hosts)}${offeredPaths(resource, policy)}`];
  });
  if (problems.length > 0) throw refusal(problems);
}

function isOffered(
  { kind, name, isCredential }: LocalResource,
  hosts: readonly string[],
  policy: RemotePolicy,
): boolean {
  if (kind !== "env" && kind !== "path") return false;
  return policy.offers.some(({ env, path, hosts: allowed = [] }) => {
    const isAllowed = (host: string): boolean =>
      host !== "?" && allowed.some((one) => [host, host.replace(/:\d+$/, "")].some((form) => isSameHost(form, one)));
    if (isCredential && !(hosts.length > 0 && hosts.every(isAllowed))) return false;
    if (kind === "env") return env === name;
    // The operating system resolves `link/..` through the link, and `resolve` does not.
    if (typeof path !== "string" || name.split(/[/\\]/).includes("..")) return false;
    return isInside(resolve(policy.directory, name), resolve(policy.directory, path));
  });
}

function isSameHost(one: string, other: string): boolean {
  return isAbsolute(one) ? one === other : one.toLowerCase() === other.toLowerCase();
}

function isInside(path: string, offered: string): boolean {
  const below = relative(withoutLinks(offered), withoutLinks(path));
  return !isAbsolute(below) && below.split(sep)[0] !== "..";
}

function withoutLinks(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    // An output directory need not exist yet.
    return dirname(path) === path ? path : join(withoutLinks(dirname(path)), basename(path));
  }
}

function offeredPaths({ kind, isCredential }: LocalResource, { offers }: RemotePolicy): string {
  const paths = offers.flatMap(({ path, hosts = [] }) =>
    typeof path === "string" && hosts.length === 0 ? [path] : [],
  );
  return kind === "path" && !isCredential && paths.length > 0 ? `, or use a path in ${paths.join(" or ")}` : "";
}

function adviceFor({ kind, name, isCredential }: LocalResource, hosts: readonly string[]): string {
  const byFile = "only an edit of the connection file on the broker's machine can do that";
  if (kind === "indirect") return `the API accepts references only in passwords, tokens and keys; ${byFile}`;
  if (kind === "ambient") return `a connection from the API cannot use ${name}; ${byFile}`;
  if (isCredential && hosts.includes("?")) return "an offered secret needs a URL without a user name or reference";
  const entry = `${kind}: ${JSON.stringify(name)}${isCredential ? `, hosts: ${JSON.stringify(hosts)}` : ""}`;
  return `the configuration does not offer this; to allow it, add { ${entry} } to api_offers and restart the broker`;
}

function refusal(problems: readonly string[]): AkasaError {
  return new AkasaError("config_invalid", problems.join("\n"));
}

/**
 * Rejects modules and `.proto` files that the flow does not already use. JavaScript modules are not sandboxed, so only
 * local files may add them. A WebAssembly file can be uploaded remotely, so it must not become a `module`, which runs
 * without limits. A model is sandboxed, so a flow may add the two files that the API stores under its name.
 */
export function checkModules({ name, steps }: FlowDefinition, before: FlowDefinition | null, directory: string): void {
  const models = new Set([
    ...["model", "shadow"].flatMap((option) => [`${name}.${option}`, `./${name}.${option}`]),
    ...(before?.steps.flatMap(({ model, shadow }) => (model === undefined ? [] : [model, shadow])) ?? []),
  ]);
  const guests = new Set(before?.steps.flatMap(({ wasm, shadow }) => (wasm === undefined ? [] : [wasm, shadow])));
  const modules = new Set(
    before?.steps.flatMap(({ module, shadow }) => (module === undefined ? [] : [module, shadow])),
  );
  const protoFiles = new Set(before?.steps.flatMap(({ decode }) => protoFilesOf(decode)));
  for (const [index, { decode, wasm, module, model, shadow }] of steps.entries()) {
    if (model !== undefined) {
      const added = [model, shadow].find(
        (path) => path !== undefined && !models.has(path) && !isStagedModel(name, path),
      );
      if (added === undefined) continue;
      const remedy = `name it ${name}.model, and upload it with \`akasa flows create --model\``;
      throw new AkasaError(
        "config_invalid",
        `steps.${index}: ${added} is not a model that this flow already uses; ${remedy}`,
      );
    }
    // Errors quote the file, so an upload must not choose it.
    for (const path of protoFilesOf(decode).filter((one) => !protoFiles.has(one))) {
      throw new AkasaError(
        "config_invalid",
        `steps.${index}: ${path} is not a .proto file that this flow already uses`,
      );
    }
    const known = wasm === undefined ? modules : guests;
    for (const path of [wasm ?? module, shadow]) {
      if (path === undefined || known.has(path)) continue;
      throw new AkasaError("config_invalid", `steps.${index}: ${path} is not a module that this flow already uses`);
    }
  }
  const problem = protoProblemOf(steps, directory);
  if (problem !== null) throw new AkasaError("config_invalid", problem);
}
