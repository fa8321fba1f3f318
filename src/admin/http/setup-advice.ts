// What an operator has to change in the configuration before the API can manage a feature. The steps depend on what is
// already set and where, so that they work when they are followed literally.

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { type Config, managedFolder, variableOf } from "../../foundation/config/mod.ts";
import type { ConfigControl } from "./config-control.ts";

/** A feature that needs a file, a directory or a listener. */
export type SetupFeature = "users" | "access" | "bans" | "apiKeys" | "logins" | "flows" | "rules" | "dashboard";

/** One change to the configuration. A restart follows the last step. */
export interface SetupStep {
  /** `add` or `change` a key in the configuration file, or set an `environment` variable. */
  readonly action: "add" | "change" | "environment";
  /** The section that contains the key; empty at the top level and for a variable. */
  readonly section: string;
  /** `key: value`, or `VARIABLE=value`. */
  readonly text: string;
}

type Source = Pick<ConfigControl, "current" | "file" | "lineOf">;
type Setting = readonly [path: readonly string[], value: string | boolean];

const dashboardAddress = "127.0.0.1:8881";

/** Returns the steps that enable a feature which the configuration lacks. */
export function setupSteps(source: Source, feature: SetupFeature): SetupStep[] {
  const { current: config } = source;
  const needsListener = config.listeners.http === null && ["apiKeys", "logins", "dashboard"].includes(feature);
  const steps = settingsFor(source, feature).map((setting) => stepOf(source, setting));
  return needsListener ? [...steps, listenerStep(source)] : steps;
}

/** The steps as a sentence, for error messages. */
export function setupAdvice(source: Source, feature: SetupFeature): string {
  const steps = setupSteps(source, feature).map(({ action, section, text }) => {
    if (action === "environment") return `set the environment variable \`${text}\``;
    const place = `${section === "" ? "" : `the section \`${section}\` of `}the configuration file`;
    return action === "add" ? `add \`${text}\` to ${place}` : `change the existing key to \`${text}\` in ${place}`;
  });
  const warning = endsAnonymousAccess(source, feature) ? "; clients then need a user name and password" : "";
  if (source.file === null && (feature === "flows" || feature === "rules")) {
    const [line] = settingsFor(source, feature).map(([[key], value]) => `${key}: ${JSON.stringify(value)}`);
    steps.push(`or add \`${line}\` to a configuration file from akasa init`);
  }
  return `${steps.join(", ")}, and restart ${source.current.cluster === null ? "the broker" : "every node"}${warning}`;
}

/** True if the steps switch authentication on. */
export function endsAnonymousAccess(source: Source, feature: SetupFeature): boolean {
  const { auth } = source.current;
  return feature === "users" && !auth.enable && isSet(source, ["auth", "enable"]);
}

function settingsFor(source: Source, feature: SetupFeature): Setting[] {
  const { current: config } = source;
  const managed: Setting[] = config.managed_files ? [] : [[["managed_files"], true]];
  switch (feature) {
    case "flows":
    case "rules":
      // The directory of the configuration file is read-only for a service.
      return [[[`${feature}_dir`], managedPath(config, feature)]];
    case "access":
      return config.acl.format === "mosquitto" ? [...managed, [["acl", "format"], "auto"]] : managed;
    case "users":
      if (endsAnonymousAccess(source, feature)) {
        // A password file that was named but not used may not exist.
        const { password_file: file } = config.auth;
        const other: Setting[] =
          file === null || existsSync(file) ? [] : [[["auth", "password_file"], managedPath(config, "passwords")]];
        return [...managed, [["auth", "enable"], true], ...other];
      }
      if (config.authenticators.length === 0) return managed;
      return [...managed, [["auth", "password_file"], managedPath(config, "passwords")]];
    default:
      return managed;
  }
}

function managedPath({ data_dir }: Config, name: string): string {
  return resolve(data_dir, managedFolder, name);
}

function isSet(source: Source, path: readonly string[]): boolean {
  return source.lineOf(path) !== null || variableOf(path) in process.env;
}

function stepOf(source: Source, [path, value]: Setting): SetupStep {
  const parents = path.slice(0, -1);
  const hasSection = parents.length === 0 || source.lineOf(parents) !== null;
  // A variable overrides the file.
  if (source.file === null || variableOf(path) in process.env || !hasSection) {
    return { action: "environment", section: "", text: `${variableOf(path)}=${value}` };
  }
  const action = source.lineOf(path) === null ? "add" : "change";
  return { action, section: parents.join("."), text: `${path.at(-1)}: ${JSON.stringify(value)}` };
}

function listenerStep(source: Source): SetupStep {
  const http = `http: { addr: "${dashboardAddress}" }`;
  if (source.file === null || variableOf(["listeners", "http"]) in process.env) {
    return { action: "environment", section: "", text: `AKASA_LISTENERS_HTTP_ADDR=${dashboardAddress}` };
  }
  if (source.lineOf(["listeners"]) === null) {
    // A new section replaces the default listener.
    return { action: "add", section: "", text: `listeners: { mqtt: { addr: "127.0.0.1:1883" }, ${http} }` };
  }
  return { action: source.lineOf(["listeners", "http"]) === null ? "add" : "change", section: "listeners", text: http };
}
