// A lower limit deletes a stream's history on all nodes. A node that starts therefore only proposes its lower limits,
// and each limit is the highest that any declaring node wants.
import { isDeepStrictEqual } from "node:util";
import type { Destination, DestinationDefinition, StreamDefinition, StreamLimits } from "../../storage/store/mod.ts";

/** Returns the definition to store when a cluster node declares `own` without being told to lower any limit. */
export function withAgreedLimits(
  own: DestinationDefinition,
  node: string,
  stored: Destination | undefined,
): DestinationDefinition {
  if (own.kind !== "stream" || stored?.definition.kind !== "stream") return own;
  const { definition, declaredBy } = stored;
  // The empty name stands for limits that were set through the API, which no node's file can outvote.
  const isFromApi = declaredBy === null || definition.wantedLimits?.[""] !== undefined;
  const others = [...(declaredBy ?? []).filter((other) => other !== node && other !== ""), ...(isFromApi ? [""] : [])];
  const wanted = new Map(others.map((other) => [other, limitsOf(definition.wantedLimits?.[other] ?? definition)]));
  const all = [...wanted.set(node, limitsOf(own)).values()];
  const highest = (limit: keyof StreamLimits): number | null =>
    all.some((each) => (each[limit] ?? null) === null) ? null : Math.max(...all.map((each) => each[limit] ?? 0));
  const agreed = limitsFrom(highest);
  const { wantedLimits: _, ...settings } = own;
  if ([...wanted].every(([name, limits]) => name === "" || isDeepStrictEqual(limits, agreed))) return settings;
  const byName = [...wanted].toSorted(([one], [other]) => (one < other ? -1 : 1));
  return { ...withLimits(settings, agreed), wantedLimits: Object.fromEntries(byName) };
}

/**
 * Returns the definition to store when a cluster node reloads its configuration. Only a limit that was edited applies
 * without the other nodes, because a reload may be meant for a certificate.
 * @param previous the node's definition before the reload
 */
export function withEditedLimits(
  agreed: DestinationDefinition,
  own: DestinationDefinition,
  previous: DestinationDefinition | undefined,
): DestinationDefinition {
  if (agreed.kind !== "stream" || own.kind !== "stream" || previous?.kind !== "stream") return own;
  const valueOf = (limit: keyof StreamLimits): number | null =>
    (own[limit] === previous[limit] ? agreed : own)[limit] ?? null;
  const limits = limitsFrom(valueOf);
  return isDeepStrictEqual(limits, limitsOf(agreed)) ? agreed : withLimits(own, limits);
}

/** Replaces all limits of a stream. */
export function withLimits(definition: StreamDefinition, limits: StreamLimits): StreamDefinition {
  const { messagesPerTopicMax: _, ...unlimited } = definition;
  return { ...(limits.messagesPerTopicMax === undefined ? unlimited : definition), ...limits };
}

/** Returns the nodes whose configurations have lower limits than the stream. */
export function driftingNodes({ definition, declaredBy }: Destination): string[] {
  if (definition.kind !== "stream") return [];
  const limits = limitsOf(definition);
  return (declaredBy ?? []).filter((node) => !isDeepStrictEqual(definition.wantedLimits?.[node] ?? limits, limits));
}

/** Returns only the limits of a stream. */
export function limitsOf(limits: StreamLimits): StreamLimits {
  return limitsFrom((limit) => limits[limit] ?? null);
}

function limitsFrom(valueOf: (limit: keyof StreamLimits) => number | null): StreamLimits {
  const messagesPerTopicMax = valueOf("messagesPerTopicMax");
  return {
    messagesMax: valueOf("messagesMax"),
    bytesMax: valueOf("bytesMax"),
    ageSecondsMax: valueOf("ageSecondsMax"),
    ...(messagesPerTopicMax === null ? {} : { messagesPerTopicMax }),
  };
}
