// A topic without a receiver is normal in MQTT. It is reported only if it nearly matches a flow, a stream or a queue.
import { safeText } from "../../foundation/base/mod.ts";
import { localName, tenantOf } from "../../foundation/protocol/mod.ts";
import type { Finding } from "./definition.ts";
import type { Snapshot } from "./snapshot.ts";

const findingsMax = 5;
/** Bounds the comparisons of one snapshot. */
const comparedMax = 200;

/** Finds the topics that differ from a filter by one typo. */
export function misspelledTopics({ routing }: Pick<Snapshot, "routing">): Finding[] {
  const distinct = new Map(routing?.filters.map((each) => [each.filter, each]));
  const filters = Array.from(distinct.values().take(comparedMax), (owner) => ({
    owner,
    tenant: tenantOf(owner.filter),
    wanted: localName(owner.filter).split("/"),
  }));
  const findings: Finding[] = [];
  for (const { topic, clientId } of routing?.unmatched.slice(0, comparedMax) ?? []) {
    const [tenant, levels] = [tenantOf(topic), localName(topic).split("/")];
    const own = filters.filter((each) => each.tenant === tenant);
    const trimmed = levels.filter((level) => level !== "");
    const near = own.find(({ wanted }) => typosIn(levels, wanted) === 1 || typosIn(trimmed, wanted) === 0);
    // A filter may have been corrected since the message.
    if (near === undefined || own.some(({ wanted }) => typosIn(levels, wanted) === 0)) continue;
    const { kind, name, filter } = near.owner;
    const subject = `client ${shown(clientId)} publishes to ${shown(topic)}; ${kind} ${shown(name)} takes ${shown(filter)}`;
    if (findings.push({ subject, tenant }) === findingsMax) break;
  }
  return findings;
}

/** Returns the number of misspelled levels; Infinity if the topic is unrelated to the filter. */
function typosIn(levels: readonly string[], filter: readonly string[]): number {
  let typos = 0;
  for (const [index, wanted] of filter.entries()) {
    const level = levels[index];
    if (wanted === "#") return typos;
    if (level === undefined) return Infinity;
    if (wanted === "+" || wanted === level) continue;
    if (!isTypo(level.toLowerCase(), wanted.toLowerCase())) return Infinity;
    typos++;
  }
  return levels.length === filter.length ? typos : Infinity;
}

/** A replaced letter or another number usually means another thing, as in `get` and `set`, or `line1` and `line12`. */
function isTypo(one: string, other: string): boolean {
  if (one.length > other.length) return isTypo(other, one);
  if (one === other) return true;
  if (one.length < 3 || other.length > one.length + 1) return false;
  let at = 0;
  while (one[at] === other[at]) at++;
  if (/\d/.test(other.charAt(at))) return false;
  if (one.length < other.length) return one.slice(at) === other.slice(at + 1);
  return one.slice(at) === other.charAt(at + 1) + other.charAt(at) + other.slice(at + 2);
}

function shown(name: string): string {
  return safeText(localName(name).toWellFormed());
}
