// Chooses the flows that move, so that all nodes run about the same number of flows.

/** A slot that can run flows. There is one for each node. */
export interface Candidate {
  readonly slot: number;
  /** The flows for which the slot's node has a file. Null for the first slot, which can run every flow. */
  readonly files: readonly string[] | null;
}

/** Flows that run together, and their current slot. */
export interface PlacedGroup {
  readonly flows: readonly string[];
  readonly slot: number;
  readonly isMovable: boolean;
}

/** A planned move. */
export interface GroupMove {
  readonly flows: readonly string[];
  readonly from: number;
  readonly to: number;
}

/**
 * Returns moves that each reduce the imbalance, so repeated planning ends. Groups in other slots, such as the slots of
 * a failed node, stay where they are.
 */
export function planMoves(groups: readonly PlacedGroup[], candidates: readonly Candidate[]): readonly GroupMove[] {
  const loads = new Map(candidates.map(({ slot }) => [slot, 0]));
  const loadOf = (slot: number): number => loads.get(slot) ?? 0;
  const placed = groups.filter(({ slot }) => loads.has(slot));
  for (const { slot, flows } of placed) loads.set(slot, loadOf(slot) + flows.length);
  const moves: GroupMove[] = [];
  const movable = placed.filter(({ isMovable }) => isMovable);
  for (const { flows, slot: from } of movable.toSorted((one, other) => other.flows.length - one.flows.length)) {
    const [to] = candidates
      .filter(({ files }) => files === null || flows.every((flow) => files.includes(flow)))
      .map(({ slot }) => slot)
      .toSorted((one, other) => loadOf(one) - loadOf(other));
    if (to === undefined || loadOf(from) - loadOf(to) <= flows.length) continue;
    loads.set(from, loadOf(from) - flows.length);
    loads.set(to, loadOf(to) + flows.length);
    moves.push({ flows, from, to });
  }
  return moves;
}
