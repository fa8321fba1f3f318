// Finds every file that a broker reads, by following the references from its configuration.

import { existsSync, readdirSync, statSync } from "node:fs";
import { dirname, isAbsolute, join, resolve, sep } from "node:path";
import {
  AkasaError,
  decodeText,
  isSystemEntry,
  previousOf,
  readFileBytes,
  withoutSystemEntries,
} from "../../../foundation/base/mod.ts";
import {
  type Config,
  configFileReferences,
  connectionFileReferences,
  type FileReference,
  readYaml,
  referenceAt,
  stringsIn,
} from "../../../foundation/config/mod.ts";
import { dataSubfolders } from "./backup-format.ts";
import { importsOfModule, importsOfProto } from "./imported-files.ts";

/** The configuration of the broker to back up. Its relative paths refer to the working directory. */
export interface BackupSource {
  readonly config: Config;
  /** Null if the broker has no configuration file. */
  readonly file: string | null;
  /** The values of the file and the environment, without defaults. */
  readonly values: Readonly<Record<string, unknown>>;
}

/** A reference with the absolute path that it resolves to. */
export interface ResolvedReference extends FileReference {
  readonly target: string;
  /** The folder to which the path may stay relative. Null if it depends on the working directory. */
  readonly base: string | null;
}

/** A file to copy. A document is read at once, so that its references match its content. */
export type CollectedFile =
  | { readonly kind: "plain" | "sqlite" }
  | { readonly kind: "document"; readonly content: Uint8Array; readonly references: readonly ResolvedReference[] };

const bytesMax = 32 * 1024 * 1024;
const yamlName = /\.ya?ml$/;
const certificateName = /\.(?:pem|crt|cer|\d+)$/i;

type Values = Readonly<Record<string, unknown>>;

/** The files of a broker, by absolute path. */
export class CollectedFiles {
  readonly files: Map<string, CollectedFile> = new Map();
  readonly folders: Set<string> = new Set();
  /** The references in the configuration. */
  readonly references: ResolvedReference[] = [];
  /** What the broker needs but the backup lacks. */
  readonly omissions: Set<string> = new Set();

  /** @throws AkasaError `file_missing` for a file that the configuration names; `file_unreadable` */
  constructor({ config, values }: BackupSource) {
    for (const reference of configFileReferences(values)) {
      const target = resolve(reference.file);
      if (isRequired(reference, config) && !existsSync(target)) {
        const advice = isAbsolute(reference.file) ? "" : "; run the command in the broker's working directory";
        throw new AkasaError("file_missing", `${reference.key.join(".")}: ${target} does not exist${advice}`);
      }
      this.references.push(...this.#follow(reference, process.cwd(), null));
    }
    this.#noteVariables(values["authenticators"]);
    this.#addModules("hooks", config, values);
    this.#addModules("plugins", config, values);
    if (config.rules_dir !== null) {
      this.#addFolder(config.rules_dir, values, "rules_dir");
      for (const path of filesIn(config.rules_dir, yamlName)) this.#addRule(path);
    }
    if (config.flows_dir !== null) this.#addFlows(values, config.flows_dir);
    for (const name of dataSubfolders) this.#addTree(resolve(config.data_dir, name));
    if (!/^(?:stdout$|syslog(?:$|:))/.test(config.log_to)) {
      const target = resolve(config.log_to);
      this.folders.add(dirname(target));
      this.references.push({ ...referenceAt(["log_to"], config.log_to), target, base: null });
    }
    const [program] = config.acme?.dns_command ?? [];
    if (program !== undefined) this.omissions.add(`the program ${program} of acme.dns_command`);
  }

  /** Adds the file of a reference. Returns nothing for a device or a pipe, whose path stays as it is. */
  #follow(reference: FileReference, from: string, base: string | null): ResolvedReference[] {
    const target = resolve(from, reference.file);
    const found = statSync(target, { throwIfNoEntry: false });
    if (found === undefined) {
      this.folders.add(dirname(target));
      if (reference.role !== "bans_file") this.omissions.add(`${target}, which does not exist`);
    } else if (reference.role === "ca_dir" && found.isDirectory()) {
      this.folders.add(target);
      for (const path of filesIn(target, certificateName)) this.#addFile(path);
    } else if (!found.isFile()) {
      this.omissions.add(`${target}, which is not a regular file`);
      return [];
    } else if (reference.key.at(-2) === "sqlite") this.files.set(target, { kind: "sqlite" });
    else if (reference.role === "protobuf") this.#addWithImports(target, (path) => importsOfProto(path, target));
    else if (/\.[cm]?[jt]s$/.test(target))
      this.#addWithImports(target, (path) => importsOfModule(path, this.omissions));
    else this.#addFile(target);
    return [{ ...reference, target, base }];
  }

  #addFile(path: string): void {
    for (const version of versionsOf(path)) if (!this.files.has(version)) this.files.set(version, { kind: "plain" });
  }

  /** Leaves out the directory of flows, which also holds their output. */
  #addTree(folder: string): void {
    for (const path of filesIn(folder, /^[^.]/)) this.#addFile(path);
    for (const entry of existsSync(folder) ? readdirSync(folder, { withFileTypes: true }) : []) {
      const isOwn = entry.isDirectory() && /^[^.]/.test(entry.name) && !isSystemEntry(entry.name);
      if (isOwn && entry.name !== "flows") this.#addTree(join(folder, entry.name));
    }
  }

  #addWithImports(first: string, importsOf: (path: string) => readonly string[]): void {
    const all = new Set([first]);
    for (const path of all) {
      this.#addFile(path);
      for (const imported of importsOf(path)) all.add(imported);
    }
  }

  /** Adds a YAML file and its previous version. An invalid file is copied too, because its flow still has a queue. */
  #addDocument(path: string, base: string, referencesOf: (values: Values) => readonly FileReference[]): void {
    for (const version of versionsOf(path)) {
      const content = readFileBytes(version, { bytesMax });
      const { values } = readYaml(decodeText(content));
      const references = referencesOf(values).flatMap((reference) => {
        // An old version may name files that were deleted since.
        const isStale = version !== path && !existsSync(resolve(base, reference.file));
        return isStale ? [] : this.#follow(reference, base, reference.syntax === "url" ? null : base);
      });
      this.files.set(version, { kind: "document", content, references });
    }
  }

  #addFolder(target: string, values: Values, key: string): void {
    const written = values[key];
    this.folders.add(target);
    if (typeof written === "string") this.references.push({ ...referenceAt([key], written), target, base: null });
  }

  #addRule(path: string): void {
    this.#addDocument(path, dirname(path), (values) =>
      referencesMatching(values, /^(?:wasm|model|shadow|data|decode\.(?:\d+\.)?protobuf)$/),
    );
  }

  #addModules(list: "hooks" | "plugins", config: Config, values: Values): void {
    const given = values[list] as readonly (string | Values)[] | undefined;
    for (const [index, { module, options, from: written }] of config[list].entries()) {
      const from = resolve(written);
      const key = [list, String(index)];
      const follow = (reference: FileReference): void =>
        void this.references.push(...this.#follow(reference, from, null));
      if (isModulePath(module))
        follow(referenceAt(typeof given?.[index] === "string" ? key : [...key, "module"], module));
      else if (!module.startsWith("akasa:")) this.omissions.add(`the npm package ${module}`);
      const pattern = module.startsWith("akasa:")
        ? /^(?:file|wasm|model|shadow|data|decode\.(?:\d+\.)?protobuf|(?:\w+\.\d+\.)?schema)$/
        : /(?:^|[._])(?:file|dir|path)$|[a-z](?:File|Dir|Path)$/;
      if (list === "plugins") {
        this.#noteVariables(options);
        for (const reference of connectionFileReferences(options))
          if (reference.syntax === "secret") follow({ ...reference, key: [...key, "options", ...reference.key] });
      }
      for (const reference of referencesMatching(options, pattern)) {
        const whole = { ...reference, key: [...key, "options", ...reference.key] };
        // Only the module knows what its options mean.
        if (!module.startsWith("akasa:")) this.omissions.add(`the file of ${whole.key.join(".")}, if it names one`);
        else follow(whole);
        if (module === "akasa:rule" && reference.role === "file") this.#addRule(resolve(from, reference.file));
      }
    }
  }

  #addFlows(values: Values, folder: string): void {
    this.#addFolder(folder, values, "flows_dir");
    this.folders.add(join(folder, "connections"));
    for (const path of filesIn(folder, yamlName)) {
      const pattern = /^steps\.\d+\.(?:wasm|model|module|shadow|decode\.(?:\d+\.)?protobuf)$/;
      this.#addDocument(path, folder, (flow) =>
        referencesMatching(flow, pattern).filter(({ role, file }) => {
          const isScript = role === "module" || role === "shadow";
          const isPackage = isScript && !isModulePath(file) && !existsSync(resolve(folder, file));
          if (isPackage) this.omissions.add(`the npm package ${file}`);
          return !isPackage;
        }),
      );
    }
    for (const path of filesIn(join(folder, "connections"), yamlName)) {
      this.#addDocument(path, folder, (connection) => {
        this.#noteVariables(connection);
        for (const { file } of referencesMatching(connection, /^\w+\.directory$/)) {
          this.omissions.add(`the files that flows have written to ${resolve(folder, file)}`);
        }
        return connectionFileReferences(connection);
      });
    }
    for (const reference of referencesMatching({ api_offers: values["api_offers"] }, /^api_offers\.\d+\.path$/)) {
      const target = resolve(folder, reference.file);
      if (statSync(target, { throwIfNoEntry: false })?.isFile() === true) this.#addFile(target);
      // An offered directory may hold the output of flows, so it moves only if some of its files are in the backup.
      const isMoved = [...this.files.keys()].some((path) => path === target || path.startsWith(target + sep));
      if (isMoved) this.references.push({ ...reference, target, base: null });
    }
  }

  #noteVariables(values: unknown): void {
    for (const [, text] of stringsIn(values)) {
      for (const [, name] of text.matchAll(/\$\{env:([^}]+)\}/g))
        this.omissions.add(`the environment variable ${name}`);
    }
  }
}

/** False for a file without which the broker starts: it creates the file when it needs it, or does not read it. */
function isRequired({ key }: FileReference, { auth }: Config): boolean {
  const name = key.join(".");
  return name !== "bans_file" && (name !== "auth.password_file" || auth.enable);
}

function referencesMatching(values: unknown, dottedKey: RegExp): FileReference[] {
  return stringsIn(values).flatMap(([key, text]) => (dottedKey.test(key.join(".")) ? [referenceAt(key, text)] : []));
}

function isModulePath(name: string): boolean {
  return /^\.\.?[\\/]/.test(name) || isAbsolute(name);
}

/** A file and the version that a rollback restores, as far as they exist. */
function versionsOf(path: string): string[] {
  return [path, previousOf(path)].filter(isFile);
}

function isFile(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isFile() === true;
}

function filesIn(folder: string, name: RegExp): string[] {
  if (!existsSync(folder)) return [];
  const names = withoutSystemEntries(readdirSync(folder)).filter((entry) => name.test(entry));
  return names.map((entry) => join(folder, entry)).filter(isFile);
}
