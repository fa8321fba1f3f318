import { Redactor } from "../../../foundation/base/mod.ts";
import type { KeySchema } from "../../../foundation/config/mod.ts";
import { type SecretSources, withSecrets, databasePassword } from "../../../foundation/outbound/mod.ts";
import { SetupError } from "../driver.ts";
import type { ConnectionDefinition, Settings } from "./flow-definition.ts";
import { connectionSchema } from "../sinks/mod.ts";

/** Headers whose values are not credentials. */
const publicHeaders = /^(?:accept.*|content-.*|user-agent)$/i;

const urlWithPassword = /:\/\/[^:]*:.+@/s;

/** The lengths at which MySQL, PostgreSQL and MariaDB truncate names in their error messages. */
const nameLengthLimits = [32, 48, 63, 64, 128];

/** Resolves the secrets of a connection, and removes all that it has resolved so far from error texts. */
export class ConnectionSecrets {
  readonly #connection: ConnectionDefinition;
  readonly #sources: SecretSources;
  readonly #redactor = new Redactor();

  constructor(connection: ConnectionDefinition, sources: SecretSources) {
    this.#connection = connection;
    this.#sources = sources;
  }

  /**
   * The settings with the current secrets.
   * @throws SetupError if a variable or file is missing, or if a URL with a password is in the wrong setting
   */
  resolve(): Settings {
    const { system, settings } = this.#connection;
    const resolved = withSecrets(settings, this.#sources);
    const keys: Readonly<Record<string, KeySchema>> = connectionSchema().properties?.[system]?.properties ?? {};
    const { user, password } = resolved;
    if (typeof user === "string" && typeof password === "string") this.#redactor.addLogin(user, password);
    for (const [name, value] of Object.entries(resolved)) {
      if (keys[name]?.secret !== true) {
        for (const text of [value].flat()) if (typeof text === "string") this.#checkMisplaced(name, text);
        continue;
      }
      this.#register(name, value);
      // A reference may be only a part of the value, such as a token in a URL.
      const onValue = (part: string): void => this.#register(part.includes("://") ? "url" : "", part);
      withSecrets({ value: settings[name] }, { ...this.#sources, onValue });
    }
    return resolved;
  }

  redact(text: string): string {
    return this.#redactor.redact(text);
  }

  #register(name: string, value: unknown): void {
    if (typeof value === "string") return name.endsWith("url") ? this.#registerUrl(value) : this.#redactor.add(value);
    if (Array.isArray(value)) return value.forEach((entry: unknown) => this.#register(name, entry));
    if (typeof value !== "object" || value === null) return;
    for (const [header, text] of Object.entries(value)) {
      if (/[\s:]/.test(header)) this.#redactor.add(header);
      if (typeof text === "string" && !publicHeaders.test(header)) this.#registerHeader(text);
    }
  }

  /** The parameters of a database URL, such as `sslmode=require`, are not tokens, and must stay readable in errors. */
  #registerUrl(text: string): void {
    const password = databasePassword(text);
    if (password === null) this.#redactor.addUrl(text);
    else this.#redactor.add(password);
  }

  /** Finds a password in a setting that is not secret, where a server may echo it truncated or in lower case. */
  #checkMisplaced(name: string, text: string): void {
    if (urlWithPassword.test(text)) {
      throw new SetupError(`${name}: expected a plain value, not a URL with a password; set user and password instead`);
    }
    // `ann:password@host`, a mistyped `password:` line that YAML appends to the previous value, or `ann:password`.
    const match =
      /:(?!\/\/)(.+)@/ds.exec(text) ??
      /(?:password|token|key)\s*[:=]\s*(\S+)/di.exec(text) ??
      (name === "user" || name === "database" ? /:(.+)/ds.exec(text) : null);
    const [start, end] = match?.indices?.[1] ?? [0, 0];
    for (const length of [end, ...nameLengthLimits.filter((limit) => limit > start && limit < end)]) {
      const password = text.slice(start, length);
      this.#redactor.add(password);
      this.#redactor.add(password.toLowerCase());
    }
  }

  /** A server may echo the whole header, the credentials after the scheme, or the decoded password. */
  #registerHeader(text: string): void {
    this.#redactor.add(text);
    const [, scheme = "", credentials = ""] = /^\s*(\S+) +(\S+)\s*$/.exec(text) ?? [];
    this.#redactor.add(credentials);
    if (scheme.toLowerCase() !== "basic") return;
    const login = Buffer.from(credentials, "base64").toString();
    this.#redactor.add(login.slice(login.indexOf(":") + 1));
  }
}
