import type { Finding, Restriction } from "./findings.ts";

/** Keys of Akasa's configuration, as they are written. */
export type Keys = Record<string, unknown>;

/** Files of a flows directory by relative path: settings, or plain text. */
export type FlowFiles = Map<string, object | string>;

/** The inputs of a conversion besides the configuration. */
export interface ConversionOptions {
  readonly hostName: string;
  /** Absolute path of the directory for generated files. */
  readonly folder: string;
  /** The keys that replace `log_dest file`. Default: Akasa logs to standard output. */
  readonly fileLog?: Keys | undefined;
  /** The only directory in which Akasa may create Unix sockets. Default: sockets keep their paths. */
  readonly socketFolder?: string;
  /** @throws AkasaError if a listener could not use this `psk_file` */
  readonly checkPskFile: (file: string) => void;
  /** Enable listeners and bridges even if they lose a restriction. */
  readonly allowUntranslated: boolean;
}

/** The result of converting a mosquitto configuration. */
export interface Conversion {
  /** The content of akasa.yaml, with the enabled listeners only. */
  readonly config: Keys;
  /** The disabled listeners, by kind. */
  readonly disabledListeners: Readonly<Record<string, readonly Keys[]>>;
  /** Labels of the disabled listeners and bridges. */
  readonly disabled: readonly string[];
  /** False: Akasa will refuse to start. */
  readonly hasListener: boolean;
  readonly restrictions: readonly Restriction[];
  readonly notes: readonly Finding[];
  /** Cases in which Akasa allows more than the defaults of mosquitto. */
  readonly permissiveDefaults: readonly Finding[];
  /** The bridges. The YAML files of a disabled bridge end in `.disabled`. */
  readonly flows: ReadonlyMap<string, object | string>;
  /** Generated files that the configuration refers to, by absolute path. */
  readonly files: ReadonlyMap<string, string>;
  /** Path of mosquitto's database; null: persistence is off. */
  readonly database: string | null;
  readonly pidFile: string | undefined;
  /** Client identifiers of the local sessions of the bridges. */
  readonly bridgeClients: ReadonlySet<string>;
  /** The names that Akasa gives to the enabled listeners, by port. Null unless `check_retain_source` is set. */
  readonly listenerNames: ReadonlyMap<number, string> | null;
}
