import { type AccessSource, authorizes } from "./access-sources.ts";
import type { Finding } from "./findings.ts";
import { allowsAnonymous, type Sections } from "./sections.ts";

/**
 * Lists the cases in which Akasa allows more than mosquitto although the configuration sets no restricting option.
 * They are reported and disable nothing.
 */
export function permissiveDefaults(sections: Sections, sources: readonly AccessSource[]): Finding[] {
  const { global, listeners } = sections;
  const findings: Finding[] = [];
  const add = (line: Finding["line"], text: string): void => void findings.push({ line, text });
  for (const { line, aclFile, goAuth } of sources.filter(authorizes)) {
    if (global.line("check_retain_source") === undefined) {
      add(line, "retained messages are still delivered after their publisher has lost write access; delete them");
    }
    if (goAuth?.isCached === true) add(line, "access rights are cached for at least one second");
    if (goAuth !== undefined) add(line, "clients may have / in their names, as in mosquitto 2.0 but not 2.1");
    if (aclFile?.hasPlaceholderInsideLevel === true) {
      add(line, "%c and %u are also replaced inside a topic level, as in mosquitto 2.0 but not 2.1");
    }
  }
  for (const listener of listeners) {
    const own = sources.filter((source) => source.listeners.includes(listener));
    if (
      allowsAnonymous(sections, listener) &&
      own.some(({ passwordFile, goAuth }) => passwordFile !== undefined && goAuth === undefined)
    ) {
      add(null, `${listener.label}: a client with an empty user name and no password counts as anonymous`);
    }
    const mountPoint = listener.options.line("mount_point");
    if (mountPoint !== undefined)
      add(mountPoint, "shared subscriptions work below it; in mosquitto they get no messages");
    const source = own.find(authorizes);
    const { rules, aclFile } = source?.goAuth === undefined ? (source ?? {}) : {};
    if (
      aclFile?.allowsSystemWrites ??
      rules?.some((rule) => /^allow \S*(publish|all)\S* "?\$SYS\//.test(rule)) ??
      true
    ) {
      const topics = "any topic below $SYS/broker/connection/, not only to +/state";
      add(null, `${listener.label}: clients with write access may publish to ${topics}`);
    }
  }
  if (global.line("max_queued_messages") === undefined) {
    const count = "10,000 messages, and 65,536 more on disk,";
    add(
      null,
      `a session may queue ${count} instead of 1,000 (max_in_mem_pending_messages, max_in_db_pending_messages)`,
    );
  }
  if (global.line("max_packet_size", "message_size_limit") === undefined) {
    add(null, "packets may have 256 MB, as in mosquitto 2.0; mosquitto 2.1 allows 2 MB (max_packet_size_server)");
  }
  add(null, "MQTT 5.0 clients may send 32,768 unacknowledged messages, instead of 20 (max_inflight_server)");
  return findings;
}
