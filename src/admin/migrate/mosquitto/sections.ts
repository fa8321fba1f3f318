/** Groups the lines of a configuration as mosquitto does, and applies the option table to each group. */
import type { Affected, Endpoint, Findings } from "./findings.ts";
import { classOf, type OptionScope } from "./options.ts";
import { type ConfLine, isTrue } from "./read-conf.ts";

/** The lines of one scope, in order. */
export class Section {
  readonly lines: ConfLine[] = [];

  /** The last line with one of these names. */
  line(...names: readonly string[]): ConfLine | undefined {
    return this.lines.findLast(({ name }) => names.includes(name));
  }

  value(...names: readonly string[]): string | undefined {
    return this.line(...names)?.value;
  }

  isOn(...names: readonly string[]): boolean {
    return isTrue(this.value(...names));
  }
}

/** A listener of mosquitto. */
export interface Listener extends Endpoint {
  /** Null: the default listener, which has the options that precede the first `listener` line of a file. */
  readonly line: ConfLine | null;
  readonly port: number;
  /** "": all addresses. With port 0, the path of a Unix socket. */
  readonly address: string;
  /** The loopback listener that mosquitto opens if the configuration has no listener, port or bind_address. */
  readonly isLocalOnly: boolean;
  /** Includes the options of scope `security` if `per_listener_settings` is true. */
  readonly options: Section;
}

/** A bridge of mosquitto. */
export interface Bridge extends Endpoint {
  readonly line: ConfLine;
  readonly options: Section;
}

/** A plugin and its `plugin_opt_*` lines. */
export interface Plugin {
  readonly line: ConfLine;
  readonly path: string;
  readonly options: Section;
  /** "all": a global plugin. */
  readonly listeners: readonly Listener[] | "all";
}

/** A whole configuration. */
export interface Sections {
  /** Includes the options of scope `security` unless `per_listener_settings` is true. */
  readonly global: Section;
  /** The MQTT listeners that mosquitto opens. */
  readonly listeners: readonly Listener[];
  readonly bridges: readonly Bridge[];
  readonly plugins: readonly Plugin[];
}

/** The line of an option of scope `security` that applies to a listener. */
export function securityLine({ global }: Sections, listener: Listener, ...names: string[]): ConfLine | undefined {
  return listener.options.line(...names) ?? global.line(...names);
}

/** True if mosquitto accepts clients without credentials on a listener. */
export function allowsAnonymous(sections: Sections, listener: Listener): boolean {
  const line = listener.options.line("listener_allow_anonymous") ?? securityLine(sections, listener, "allow_anonymous");
  return line === undefined ? listener.isLocalOnly : isTrue(line.value);
}

/** Groups the lines, and reports unknown, invalid and restricting options. */
export function sectionsOf(lines: readonly ConfLine[], findings: Findings): Sections {
  const reader = new SectionReader(findings);
  reader.readFile(lines);
  return reader.finish();
}

/** Options that make mosquitto open the default listener next to the explicit ones, unless they have their default. */
const opensDefaultListener: ReadonlySet<string> = new Set(
  (
    "bind_interface cafile capath certfile keyfile tls_engine tls_keyform tls_engine_kpass_sha1 ciphers " +
    "ciphers_tls1.3 dhparamfile psk_hint require_certificate crlfile use_identity_as_username " +
    "use_subject_as_username use_username_as_clientid max_connections max_qos maximum_qos mount_point protocol " +
    "socket_domain password_file psk_file plugin auth_plugin allow_zero_length_clientid"
  ).split(" "),
);

const defaultValues: Readonly<Record<string, RegExp>> = {
  protocol: /^mqtt$/i,
  max_connections: /^-\d+$/,
  max_qos: /^2$/,
  maximum_qos: /^2$/,
  tls_keyform: /^pem$/i,
  allow_zero_length_clientid: /^(true|1)$/i,
};

const anyRestriction = "any restriction that it sets would be lost";

/** mosquitto resets the current listener, bridge and plugin at the start of each file. */
interface FileContext {
  listener: Section;
  bridge?: Section;
  plugin?: Section;
}

class SectionReader {
  readonly #findings: Findings;
  readonly #global = new Section();
  readonly #default = new Section();
  readonly #listeners: Listener[] = [];
  readonly #bridges: Bridge[] = [];
  readonly #plugins: { readonly line: ConfLine; readonly options: Section; readonly owner: Section }[] = [];
  #hasSecurityOption = false;

  constructor(findings: Findings) {
    this.#findings = findings;
  }

  readFile(lines: readonly ConfLine[]): void {
    const context: FileContext = { listener: this.#default };
    for (const line of lines) {
      const scope = classOf(line.name)?.scope;
      if (scope === undefined) {
        this.#unknown(line);
        continue;
      }
      Object.assign(context, this.#opened(line));
      const section = this.#sectionOf(line, scope, context);
      if (section === undefined) {
        this.#findings.restrict(line, `no ${scope} precedes this option in its file; ${anyRestriction}`, "all");
        continue;
      }
      if (line.name === "per_listener_settings") this.#checkOrder(line);
      this.#hasSecurityOption ||= scope === "security";
      section.lines.push(line);
      if (line.name === "include_dir") this.#include(line);
      if (/^(plugin|auth_plugin|global_plugin|plugin_load)$/.test(line.name)) {
        const options = new Section();
        this.#plugins.push({ line, options, owner: section });
        context.plugin = options;
      }
    }
  }

  finish(): Sections {
    const listeners = this.#openListeners();
    const plugins = this.#plugins.map(({ line, options, owner }): Plugin => {
      if (line.name !== "plugin_load") {
        const users = owner === this.#global ? "all" : listeners.filter((listener) => listener.options === owner);
        return { line, path: line.value, options, listeners: users };
      }
      const [, id, path = ""] = /^(\S+)\s+(.*)$/.exec(line.value) ?? [];
      const uses = ({ name, value }: ConfLine): boolean => name === "plugin_use" && value === id;
      return { line, path, options, listeners: listeners.filter((listener) => listener.options.lines.some(uses)) };
    });
    this.#classify(this.#global, "all");
    for (const endpoint of [...listeners, ...this.#bridges]) this.#classify(endpoint.options, [endpoint]);
    for (const listener of listeners) this.#checkPluginUse(listener);
    return { global: this.#global, listeners, bridges: this.#bridges, plugins };
  }

  #unknown({ name, value, where }: ConfLine): void {
    // The line may be a misplaced secret, such as `remote_password=...` or the second half of a wrapped line.
    const isOptionLike = value !== "" && /^[a-z][a-z_]*[\d.]{0,3}$/.test(name);
    this.#findings.restrict({ name: isOptionLike ? name : "", where }, `unknown option; ${anyRestriction}`, "all");
  }

  /** The listener or bridge that the line starts. */
  #opened(line: ConfLine): Partial<FileContext> {
    const options = new Section();
    if (line.name === "connection") {
      this.#bridges.push({ label: `bridge ${line.value}`, line, options });
      return { bridge: options };
    }
    if (line.name !== "listener") return {};
    const [port = "", address = ""] = line.value.split(/\s+/);
    const label = `listener ${port} ${address}`.trim();
    this.#listeners.push({ label, line, port: Number(port), address, isLocalOnly: false, options });
    return { listener: options };
  }

  #sectionOf({ name }: ConfLine, scope: OptionScope, context: FileContext): Section | undefined {
    if (name === "port" || name === "bind_address") return this.#default;
    if (scope === "security") return this.#global.isOn("per_listener_settings") ? context.listener : this.#global;
    return scope === "global" ? this.#global : context[scope];
  }

  #checkOrder(line: ConfLine): void {
    if (!this.#hasSecurityOption || isTrue(line.value) === this.#global.isOn(line.name)) return;
    const consequence = "it follows security options, which could therefore apply to the wrong listeners";
    this.#findings.restrict(line, consequence, "all");
  }

  #include(line: ConfLine): void {
    if (line.included === undefined) this.#findings.note(line, "ignored: mosquitto reads it in the main file only");
    for (const file of line.included ?? []) {
      if (file.ok) this.readFile(file.lines);
      else this.#findings.restrict(line, `${file.error}; ${anyRestriction}`, "all");
    }
  }

  #openListeners(): Listener[] {
    const options = this.#default;
    const isExplicit = options.line("port", "bind_address") !== undefined;
    const isLocalOnly = !isExplicit && this.#listeners.length === 0;
    const port = Number(options.value("port") ?? 1883);
    const address = isLocalOnly ? "127.0.0.1" : (options.value("bind_address") ?? "");
    const isImplied =
      options.lines.some(
        ({ name, value }) => opensDefaultListener.has(name) && !(defaultValues[name] ?? /^(false|0)$/i).test(value),
      ) && !this.#listeners.some((listener) => listener.port === port);
    const all = [...this.#listeners];
    if (isExplicit || isLocalOnly || isImplied) {
      all.unshift({ label: `listener ${port} ${address}`.trim(), line: null, port, address, isLocalOnly, options });
    } else {
      for (const line of options.lines) this.#findings.note(line, "ignored: no listener precedes it in its file");
    }
    return all.filter(({ line, options: own }) => {
      const isApi = own.value("protocol")?.toLowerCase() === "http_api";
      if (isApi) this.#findings.note(line, "not imported: Akasa has its own HTTP API (docs/guide/http-api.md)");
      return !isApi;
    });
  }

  #checkPluginUse(listener: Listener): void {
    const loaded = this.#plugins.filter(({ line }) => line.name === "plugin_load");
    for (const use of listener.options.lines.filter(({ name }) => name === "plugin_use")) {
      if (loaded.some(({ line }) => line.value.split(/\s/, 1)[0] === use.value)) continue;
      this.#findings.restrict(use, `no plugin_load defines this plugin; ${anyRestriction}`, [listener]);
    }
  }

  #classify(section: Section, affected: Affected): void {
    for (const line of section.lines) {
      const option = classOf(line.name);
      if (option?.kind === "translated" && !(option.syntax ?? /./s).test(line.value)) {
        this.#findings.restrict(line, `missing or invalid value; ${anyRestriction}`, affected);
      } else if (option?.kind === "restricting" && option.neutral?.test(line.value) !== true) {
        this.#findings.restrict(line, option.consequence, affected);
      } else if (option?.kind === "harmless" && option.note !== undefined && !/^(false|0)$/i.test(line.value)) {
        this.#findings.note(line, option.note);
      }
    }
  }
}
