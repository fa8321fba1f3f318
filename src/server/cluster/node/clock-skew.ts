/** A peer's clock. */
export interface PeerClock {
  /** The peer's node index. */
  readonly node: number;
  /** Milliseconds by which the peer's clock is ahead of the local clock. */
  readonly ahead: number;
  /** True if the peer owns a slot. */
  readonly isInUse: boolean;
}

/** Maximum tolerated clock skew. Sessions and messages can expire this much too early or too late. */
export const skewMillisecondsMax = 30_000;

/**
 * True if the local clock is the outlier, so that this node must not join: more nodes disagree with it than agree. In a
 * tie, the side that was there first wins.
 */
export function isClockOutlier(own: number, others: readonly PeerClock[]): boolean {
  const apart = others.filter(({ ahead }) => Math.abs(ahead) > skewMillisecondsMax);
  const agreeing = 1 + others.length - apart.length;
  if (apart.length !== agreeing) return apart.length > agreeing;
  return others.some(({ isInUse }) => isInUse)
    ? apart.some(({ isInUse }) => isInUse)
    : apart.some(({ node }) => node < own);
}
