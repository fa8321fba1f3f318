/** Translates the `topic` lines of a bridge into flows. */
import { isTopicFilter } from "../../../foundation/protocol/mod.ts";
import type { ConfLine } from "./read-conf.ts";

/** mosquitto forwards a message over any number of bridges, and a flow by default over one. This is the maximum. */
const hopsMax = 100;

/** One direction of a `topic` line. */
export interface Route {
  readonly line: ConfLine;
  readonly direction: "in" | "out";
  /** The filter on the source broker. */
  readonly filter: string;
  /** The same topics on the local broker. */
  readonly localFilter: string;
  readonly qos: 0 | 1 | 2;
  /** The prefix that is removed from the source topic. */
  readonly cut: string;
  /** The prefix that is added for the destination. */
  readonly prefix: string;
}

/**
 * Parses `topic PATTERN [out|in|both [QOS [LOCAL-PREFIX [REMOTE-PREFIX]]]]`, where `""` is an empty pattern or prefix.
 * Returns no routes for an invalid line.
 */
export function routesOf(line: ConfLine): Route[] {
  // Since mosquitto 2.1, a quoted pattern may contain spaces.
  const [, quoted, bare, rest = ""] = /^(?:"([^"]*)"|([^\s"]\S*))(\s.*)?$/.exec(line.value) ?? [];
  const pattern = quoted ?? bare;
  const fields = rest
    .replace(/\s#.*$/, "")
    .split(/\s+/)
    .filter((field) => field !== "");
  const [direction = "out", level = "0", local = "", remote = ""] = fields.map((field) =>
    field === '""' ? "" : field,
  );
  const qos = ([0, 1, 2] as const).find((known) => known === Number(level));
  if (pattern === undefined || qos === undefined || /[+#]/.test(local + remote)) return [];
  const sides = [
    { direction: "out", filter: local + pattern, cut: local, prefix: remote },
    { direction: "in", filter: remote + pattern, cut: remote, prefix: local },
  ] as const;
  if (!sides.every(({ filter }) => isTopicFilter(filter))) return [];
  return sides
    .filter((side) => ["both", side.direction].includes(direction.toLowerCase()))
    .map((side) => ({ ...side, line, localFilter: local + pattern, qos }));
}

/** True if a topic can match both filters. */
export function overlap(one: string, other: string): boolean {
  const [first, second] = [one.split("/"), other.split("/")];
  for (let index = 0; index < Math.max(first.length, second.length); index++) {
    const [level, opposite] = [first[index], second[index]];
    if (level === "#" || opposite === "#") return true;
    if (level === undefined || opposite === undefined) return false;
    if (level !== opposite && level !== "+" && opposite !== "+") return false;
  }
  return true;
}

/** Returns the flows of a bridge by name: one for each direction, QoS and pair of prefixes. */
export function flowsOf(connection: string, routes: readonly Route[]): [name: string, flow: object][] {
  return (["out", "in"] as const).flatMap((direction) => {
    const groups = Map.groupBy(
      routes.filter((route) => route.direction === direction),
      ({ qos, cut, prefix }) => JSON.stringify([qos, cut, prefix]),
    );
    return Array.from(groups.values(), (group, index): [string, object] => [
      `${connection}-${direction}${index === 0 ? "" : `-${index + 1}`}`,
      flowOf(connection, group),
    ]);
  });
}

function flowOf(connection: string, routes: readonly Route[]): object {
  const [{ direction, qos, cut, prefix } = { direction: "out", qos: 0, cut: "", prefix: "" }] = routes;
  const rest = cut === "" ? "topic" : `topic.substring(${cut.length})`;
  const topic = cut === prefix ? {} : { topic: prefix === "" ? rest : `${JSON.stringify(prefix)} + ${rest}` };
  const topics = routes.map(({ filter }) => filter);
  if (direction === "out") return { from: topics, to: { connection, ...topic, qos, max_hops: hopsMax } };
  return { source: { connection, topics, qos: Math.min(qos, 1) }, to: { ...topic, max_hops: hopsMax } };
}
