/** The defaults that differ between mosquitto 2.0 and 2.1. The import follows 2.0 unless the options require 2.1. */
import type { AccessSource } from "./access-sources.ts";
import type { Findings } from "./findings.ts";
import type { Sections } from "./sections.ts";

const optionsOf21: ReadonlySet<string> = new Set(
  (
    "accept_protocol_versions enable_control_api enable_proxy_protocol global_max_clients global_max_connections " +
    "global_plugin listener_allow_anonymous listener_auto_id_prefix max_topic_alias_broker packet_buffer_size " +
    "plugin_load plugin_use websockets_origin bridge_tls_use_os_certs bridge_session_expiry_interval " +
    "bridge_receive_maximum bridge_reload_type"
  ).split(" "),
);

/** True if mosquitto 2.0 would reject the configuration. */
export function needsVersion21({ global, listeners, bridges }: Sections): boolean {
  const sections = [global, ...[...listeners, ...bridges].map(({ options }) => options)];
  return sections.some(({ lines }) => lines.some(({ name }) => optionsOf21.has(name)));
}

/** Reports where the result follows mosquitto 2.0. For a configuration of 2.1, that is a lost restriction. */
export function reportVersionDifferences(
  sections: Sections,
  sources: readonly AccessSource[],
  findings: Findings,
): void {
  const is21 = needsVersion21(sections);
  for (const { line, listeners, aclFile, goAuth } of sources) {
    if (goAuth !== undefined) findings.note(line, "clients may have / in their names, as in mosquitto 2.0 but not 2.1");
    if (aclFile?.hasPlaceholderInsideLevel !== true) continue;
    const text = "%c and %u are also replaced inside a topic level, as in mosquitto 2.0 but not 2.1";
    if (is21) findings.restrict(line, text, listeners);
    else findings.note(line, text);
  }
  if (!is21 && sections.global.line("max_packet_size", "message_size_limit") === undefined) {
    findings.note(null, "packets may have 256 MB, as in mosquitto 2.0; 2.1 allows 2 MB (max_packet_size_server)");
  }
}
