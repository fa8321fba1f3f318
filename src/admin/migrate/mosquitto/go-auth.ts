/**
 * Translates the plugin mosquitto-go-auth. The plugin allows an action if any of its backends does. Akasa allows it if
 * the access file or the backend that authenticated the user does, which is never more.
 */
import { basename } from "node:path";

import { AkasaError } from "../../../foundation/base/mod.ts";
import { titled } from "./access-rules.ts";
import type { AccessSource } from "./access-sources.ts";
import type { Keys } from "./conversion.ts";
import { fileProblem, type Findings } from "./findings.ts";
import type { GeneratedFiles } from "./generated-files.ts";
import { backendKeys, type GoAuthBackend, GoAuthOptions, isGoAuthBackend } from "./go-auth-backends.ts";
import { readGoAuthUsers, translateGoAuthAcl } from "./go-auth-files.ts";
import { identityOf } from "./listener-tls.ts";
import { isTrue } from "./read-conf.ts";
import type { Listener, Plugin } from "./sections.ts";

/** Options that the translation cannot express when they are `true`, with the consequence of ignoring them. */
const unsupportedSwitches: Readonly<Record<string, string>> = {
  check_prefix: "every backend would be asked about every user, whatever the prefix of the name",
  use_clientid_as_username: "the backends would check the user name instead of the client identifier",
};

/** True for the library of mosquitto-go-auth, under its usual names. */
export function isGoAuth({ path }: Plugin): boolean {
  return /go[-_]?auth.*\.(so|dll|dylib)/i.test(basename(path));
}

/** Converts one instance of the plugin. */
export class GoAuthConverter {
  readonly #plugin: Plugin;
  readonly #listeners: readonly Listener[];
  readonly #options: GoAuthOptions;
  readonly #files: GeneratedFiles;
  readonly #findings: Findings;

  constructor(plugin: Plugin, listeners: readonly Listener[], files: GeneratedFiles, findings: Findings) {
    this.#plugin = plugin;
    this.#listeners = listeners;
    this.#options = new GoAuthOptions(plugin.options);
    this.#files = files;
    this.#findings = findings;
  }

  convert(): AccessSource {
    const options = this.#options;
    const { line } = this.#plugin;
    for (const [name, consequence] of Object.entries(unsupportedSwitches)) {
      if (options.isOn(name)) this.#restrict(name, consequence);
    }
    const backends = this.#backends();
    const isOpen = this.#allowsEveryTopic(backends);
    const users = backends.includes("files") ? this.#fileUsers() : null;
    const authenticators = backends.flatMap((backend): Keys[] => {
      if (backend !== "files") return this.#lookupBackend(backend, isOpen);
      return users === null || !options.checks("files", "user") ? [] : [{ password_file: users.keys }];
    });
    if (authenticators.length > 1) {
      const rights = "its rights come from that backend and from the ACL file only";
      this.#findings.note(line, `the first backend that knows a user checks the password, and ${rights}`);
    }
    const asksForRights = authenticators.some((entry) => /"(acl|superuser)_(query|url)"/.test(JSON.stringify(entry)));
    const withoutLogin = this.#listeners.filter((listener) => asksForRights && identityOf(listener) !== null);
    const cause = "Akasa takes rights from a backend only after a login with a password";
    this.#findings.restrict(line, `${cause}, so users named by TLS would lose their rights`, withoutLogin);
    const checksFile = !isOpen && backends.includes("files") && options.checks("files", "acl");
    const rules = [...this.#specialCharacterRules(), ...(checksFile ? this.#fileRules(users?.names ?? null) : [])];
    const goAuth = { authenticators, isOpen, isCached: asksForRights };
    return { line, listeners: this.#listeners, passwordFile: null, rules, goAuth };
  }

  #backends(): GoAuthBackend[] {
    const names = this.#options.list("backends") ?? [];
    if (names.length === 0) this.#restrict("backends", "no backend is configured, so no client could be checked");
    if (!names.every(isGoAuthBackend)) {
      const supported = "only files, postgres, mysql, sqlite and http can be translated";
      this.#restrict("backends", `${supported}; the users and rules of other backends would be lost`);
    }
    return [...new Set(names.filter(isGoAuthBackend))];
  }

  /** A database without an ACL query approves every request of every user, and so does `files` alone without rules. */
  #allowsEveryTopic(backends: readonly GoAuthBackend[]): boolean {
    const options = this.#options;
    return backends.some((backend) => {
      if (backend === "http" || !options.checks(backend, "acl")) return false;
      if (backend !== "files") return options.of(backend, "aclquery") === undefined;
      return options.value("files_acl_path") === undefined && options.list("backends")?.length === 1;
    });
  }

  #lookupBackend(backend: Exclude<GoAuthBackend, "files">, isOpen: boolean): Keys[] {
    const options = this.#options;
    if (!options.checks(backend, "user")) {
      const cause = `Akasa can take rights from ${backend} only for users that it authenticates`;
      if (!isOpen) this.#restrict("backends", `${cause}, so clients would lose these rights`);
      return [];
    }
    const result = backendKeys(backend, options, {
      checksRights: !isOpen,
      addSecret: (secret) => `\${file:${this.#files.add("secret", secret)}}`,
      note: (name, text) => this.#findings.note(options.line(name) ?? this.#plugin.line, text),
    });
    if (result.ok) return [result.keys];
    this.#restrict("backends", `${result.error}, so the users of ${backend} could not be checked`);
    return [];
  }

  #fileUsers(): { readonly keys: Keys; readonly names: ReadonlySet<string> } | null {
    const encoding = this.#options.saltEncoding("files");
    const users = this.#readFile("files_password_path", (path) => ({ path, ...readGoAuthUsers(path, encoding) }));
    if (users === null) return null;
    const file = users.converted === null ? users.path : this.#files.add("passwords", users.converted);
    if (file !== users.path) this.#findings.note(this.#plugin.line, `the users were copied to ${file}`);
    return { keys: { file, format: "mosquitto" }, names: users.names };
  }

  #fileRules(users: ReadonlySet<string> | null): string[] {
    const rules = this.#readFile("files_acl_path", (path) => translateGoAuthAcl(path, users)) ?? [];
    if (rules.some((rule) => rule.startsWith("deny all "))) {
      const text = "a filter that overlaps a deny line is refused; the plugin accepts it and withholds the messages";
      this.#findings.note(this.#options.line("files_acl_path") ?? null, text);
    }
    if (rules.some((rule) => /^allow \S+ "?[#+]/.test(rule))) {
      const text = "a line that begins with a wildcard no longer allows topics that begin with $; add rules for them";
      this.#findings.note(this.#options.line("files_acl_path") ?? null, text);
    }
    return rules;
  }

  /** mosquitto denies every action to these clients before it asks the plugin. */
  #specialCharacterRules(): string[] {
    const { line, options } = this.#plugin;
    if (!isTrue(options.value("auth_plugin_deny_special_chars") ?? "true")) return [];
    this.#findings.note(
      line,
      "clients with + or # in their names are refused; in mosquitto they connect without rights",
    );
    return titled("auth_plugin_deny_special_chars", ["deny connect wildcard-name"]);
  }

  /** Returns null if the option is not set, or if its file is unusable, which is reported. */
  #readFile<Result>(name: string, read: (path: string) => Result): Result | null {
    const path = this.#options.value(name);
    try {
      return path === undefined ? null : read(path);
    } catch (error) {
      if (!(error instanceof AkasaError)) throw error;
      this.#restrict(name, `${path} ${fileProblem(error)}, so it could not be imported`);
      return null;
    }
  }

  #restrict(name: string, consequence: string): void {
    this.#findings.restrict(this.#options.line(name) ?? this.#plugin.line, consequence, this.#listeners);
  }
}
