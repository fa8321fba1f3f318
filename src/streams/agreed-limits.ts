// A lower limit deletes a stream's history on all nodes. A node that starts therefore only proposes its lower limits,
// and each limit is the highest that any declaring node wants.
import { isDeepStrictEqual } from "node:util";
import type { Destination, DestinationDefinition, StreamLimits } from "../store/mod.ts";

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
    all.some((each) => each[limit] === null) ? null : Math.max(...all.map((each) => each[limit] ?? 0));
  const agreed = {
    messagesMax: highest("messagesMax"),
    bytesMax: highest("bytesMax"),
    ageSecondsMax: highest("ageSecondsMax"),
  };
  const { wantedLimits: _, ...settings } = own;
  if ([...wanted].every(([name, limits]) => name === "" || isDeepStrictEqual(limits, agreed))) return settings;
  const byName = [...wanted].toSorted(([one], [other]) => (one < other ? -1 : 1));
  return { ...settings, ...agreed, wantedLimits: Object.fromEntries(byName) };
}

/** Returns the nodes whose configurations have lower limits than the stream. */
export function driftingNodes({ definition, declaredBy }: Destination): string[] {
  if (definition.kind !== "stream") return [];
  const limits = limitsOf(definition);
  return (declaredBy ?? []).filter((node) => !isDeepStrictEqual(definition.wantedLimits?.[node] ?? limits, limits));
}

/** Returns only the limits of a stream. */
export function limitsOf({ messagesMax, bytesMax, ageSecondsMax }: StreamLimits): StreamLimits {
  return { messagesMax, bytesMax, ageSecondsMax };
}
