import { localName, tenantField } from "../../../foundation/protocol/mod.ts";
import type { KnownGroup, Streams } from "../../../mqtt/streams/mod.ts";
import { checkedFilter, type DestinationLookup, type Found, invalid, OperationFailure } from "./destination-lookup.ts";
import type { DestinationArgs, GroupArgs, GroupReport, ResetGroupArgs } from "./stream-reports.ts";

/** Lists, resets and deletes consumer groups. */
export class GroupOperations {
  readonly #lookup: DestinationLookup;

  constructor(lookup: DestinationLookup) {
    this.#lookup = lookup;
  }

  async list(args: DestinationArgs): Promise<{ readonly items: readonly GroupReport[] }> {
    const { streams, id } = await this.#lookup.find("stream", args, "available");
    const items = await this.#lookup.within(groupReports(streams, streams.destinations.groupsOf(id)));
    return { items: items.toSorted((one, other) => (one.name < other.name ? -1 : Number(one.name > other.name))) };
  }

  /** Returns the group's new offset. */
  async reset(args: ResetGroupArgs): Promise<{ readonly offset: number }> {
    const lookup = this.#lookup;
    const { found, group } = await findGroup(this.#lookup, args);
    const { streams, id } = found;
    const parsed = streams.parsePosition(args.to);
    if (!parsed.ok || parsed.position.kind === "last-per-topic") {
      throw invalid("to", "earliest, latest, offset:N, last:N, since:TIME such as 2026-01-01T00:00:00Z, or since:15m");
    }
    const wanted = await lookup.read(found, streams.seek(id, parsed.position, group.identity.filter));
    if (wanted.offset > wanted.next) throw invalid("to", `at most the stream's next offset, ${wanted.next}`);
    const earliest = await lookup.read(found, streams.seek(id, { kind: "earliest" }, null));
    const offset = Math.max(wanted.offset, earliest.offset);
    const result = await lookup.within(streams.groups.define(group.identity, offset, "reset"));
    if (!result.ok) throw new OperationFailure(result.cause, result.error);
    await lookup.call("refreshDestinations", null);
    return { offset };
  }

  async delete(args: GroupArgs): Promise<object> {
    const { found, group } = await findGroup(this.#lookup, args);
    const { id } = group.destination;
    const { parts } = await this.#lookup.call("destinationUsage", [id]);
    if (parts.flat().some(({ consumers }) => consumers > 0)) {
      throw new OperationFailure("in_use", `the consumer group ${args.group} has connected members; stop them first`);
    }
    await this.#lookup.commit(found.streams, { kind: "delete", id }, { freesSpace: true });
    await this.#lookup.call("refreshDestinations", null);
    return {};
  }
}

/** Returns a consumer group and its stream. @throws OperationFailure */
export async function findGroup(
  lookup: DestinationLookup,
  args: GroupArgs,
): Promise<{ readonly found: Found; readonly group: KnownGroup }> {
  const filter = checkedFilter(args, args.filter);
  const found = await lookup.find("stream", args);
  const group = found.streams.destinations.findGroup({ stream: found.id, name: args.group, filter });
  if (group !== null) return { found, group };
  const which = filter === null ? "without a filter" : "with that filter";
  throw new OperationFailure("group_not_found", `no consumer group ${which} is named ${args.group}`.slice(0, 200));
}

/** Reports the groups that still exist. */
export async function groupReports(
  { access, destinations, pumps }: Streams,
  groups: Iterable<KnownGroup>,
): Promise<GroupReport[]> {
  const reports = Array.from(groups, async ({ identity, status: { id, queue } }): Promise<GroupReport[]> => {
    const progress = await access.read({ kind: "groupProgress", id });
    const stream = destinations.all.get(identity.stream)?.destination.definition.name;
    if (progress === null || queue === null || stream === undefined) return [];
    const { inflight, acknowledged, redelivered, failing, workersBy } = queue;
    const others = Object.entries(workersBy).filter(([slot]) => Number(slot) !== access.slot);
    const members = others.reduce((sum, [, { count }]) => sum + count, pumps.get(id)?.workers.size ?? 0);
    const names = { stream: localName(stream), ...tenantField(stream), name: identity.name };
    const filter = identity.filter === null ? null : localName(identity.filter);
    return [
      { ...names, filter, members, ...progress, inflight, acknowledged, redelivered, ...(failing > 0 && { failing }) },
    ];
  });
  return (await Promise.all(reports)).flat();
}
