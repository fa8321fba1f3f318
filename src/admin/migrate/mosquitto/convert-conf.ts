import { existsSync } from "node:fs";
import { join } from "node:path";

import { AccessConverter } from "./access-settings.ts";
import { AccessSourceReader, authorizes, bundledPlugin } from "./access-sources.ts";
import { BridgeConverter } from "./bridge-settings.ts";
import type { Conversion, ConversionOptions, Keys } from "./conversion.ts";
import { Findings } from "./findings.ts";
import { generalKeys, logKeys, suggestFlushInterval } from "./general-settings.ts";
import { GeneratedFiles } from "./generated-files.ts";
import { kindOf, listenerKeys, mergeDualStack, sharedLimitKeys } from "./listener-settings.ts";
import { permissiveDefaults } from "./permissive-defaults.ts";
import type { ConfLine } from "./read-conf.ts";
import { type Sections, sectionsOf } from "./sections.ts";
import { reportVersionDifferences } from "./version-differences.ts";

/**
 * Converts a mosquitto configuration into one that never grants more. A listener or bridge that would lose a
 * restriction is disabled, unless `options.allowUntranslated` is set.
 */
export function convertConf(lines: readonly ConfLine[], options: ConversionOptions): Conversion {
  const findings = new Findings(options);
  const files = new GeneratedFiles(options.folder);
  const parsed = sectionsOf(lines, findings);
  const sections = { ...parsed, listeners: mergeDualStack(parsed.listeners, findings) };
  const { global, listeners, bridges, plugins } = sections;
  const sources = new AccessSourceReader(sections, files, findings).read();
  const access = new AccessConverter(sections, files, findings).convert(sources);
  const general = {
    ...generalKeys(sections, findings),
    ...logKeys(global, options.fileLog, findings),
    ...sharedLimitKeys(listeners),
  };
  const converted = listeners.map((listener) => ({
    listener,
    keys: merged(listenerKeys(listener, { ...options, sections, files, findings }), access.byListener.get(listener)),
  }));
  const bridgeConverter = new BridgeConverter(options, files, findings);
  for (const bridge of bridges) bridgeConverter.add(bridge);
  noteMissingTlsFiles(sections, findings);
  reportVersionDifferences(sections, sources, findings);

  const enabled: Record<string, Keys[]> = {};
  const disabledListeners: Record<string, Keys[]> = {};
  const listenerNames = new Map<number, string>();
  for (const { listener, keys } of converted) {
    const target = findings.isEnabled(listener) ? enabled : disabledListeners;
    const kind = kindOf(listener);
    const count = (target[kind] ??= []).push(keys);
    // As in mosquitto's database, a port stands for the first listener that has it.
    if (target === enabled && !listenerNames.has(listener.port)) {
      listenerNames.set(listener.port, count === 1 ? kind : `${kind}-${count}`);
    }
  }
  const hasListener = Object.keys(enabled).length > 0;
  const isPersistent = global.isOn("persistence", "retained_persistence");
  if (isPersistent) suggestFlushInterval(global, findings);
  for (const { line } of isPersistent ? bridges : []) {
    findings.note(line, "messages that mosquitto has queued for this bridge are not imported");
  }
  const usesSqlite = plugins.some((plugin) => bundledPlugin(plugin) === "persist_sqlite");
  const database = join(
    global.value("persistence_location") ?? "/",
    global.value("persistence_file") ?? "mosquitto.db",
  );
  return {
    config: {
      // Without a `listeners` section Akasa would open its default listener. With `mqtt: null` it refuses to start.
      listeners: hasListener ? enabled : { mqtt: null },
      ...access.global,
      ...general,
      ...(sources.some(authorizes) ? { drop_denied_wills: true } : {}),
      durability: isPersistent || usesSqlite ? "local" : "memory",
    },
    disabledListeners,
    disabled: [...listeners, ...bridges].filter((one) => !findings.isEnabled(one)).map(({ label }) => label),
    hasListener,
    restrictions: findings.restrictions,
    notes: findings.notes,
    permissiveDefaults: permissiveDefaults(sources),
    flows: bridgeConverter.flows,
    files: files.contents,
    database: isPersistent ? database : null,
    pidFile: global.value("pid_file"),
    bridgeClients: bridgeConverter.localClients,
    listenerNames: global.isOn("check_retain_source") ? listenerNames : null,
  };
}

/** Merges two sets of a listener's keys, both of which can have `limits`. */
function merged(first: Keys, second: Keys = {}): Keys {
  const limits: Keys = Object.assign({}, first["limits"], second["limits"]);
  return { ...first, ...second, ...(Object.keys(limits).length > 0 ? { limits } : {}) };
}

/** A missing TLS file grants nothing: the broker does not start, or the flow does not connect. */
function noteMissingTlsFiles({ listeners, bridges }: Sections, findings: Findings): void {
  for (const line of [...listeners, ...bridges].flatMap(({ options }) => options.lines)) {
    if (!/^((bridge_)?(ca|cert|key)|crl)file$/.test(line.name) || existsSync(line.value)) continue;
    findings.note(line, `${line.value} was not found; copy it to this machine and correct the path`);
  }
}
