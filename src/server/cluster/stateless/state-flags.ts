// Between nodes, a store's state is encoded as four flags, as Akasa 0.8.0 expects them.
import { type FromStore, isDeleteOnly, isFailing, type StoreState } from "../../../storage/store/mod.ts";

/** The message in which a store reports its state to a shard. */
export type StateReport = Extract<FromStore, { kind: "state" }>;

/** The wire format of a {@link StateReport}. */
export interface StateFlags extends Omit<StateReport, "state"> {
  readonly failing: boolean;
  readonly refuses: boolean;
  readonly outOfRoom: boolean;
  readonly isAlmostFull: boolean;
}

/** Encodes a report for another node. */
export function encodeState({ state, ...sizes }: StateReport): StateFlags {
  return {
    ...sizes,
    failing: isFailing(state),
    refuses: isFailing(state) || isDeleteOnly(state),
    outOfRoom: state === "full" || state === "failing_full",
    isAlmostFull: state === "almost_full",
  };
}

/** Decodes a report from another node. */
export function decodeState({ failing, refuses, outOfRoom, isAlmostFull, ...sizes }: StateFlags): StateReport {
  let state: StoreState = isAlmostFull ? "almost_full" : "open";
  if (failing) state = outOfRoom ? "failing_full" : "failing";
  else if (refuses) state = outOfRoom ? "full" : "degraded";
  return { ...sizes, state };
}
