/** When a journal's events are written and fsynced. A cluster has no policy, because every commit is replicated. */
export interface FlushPolicy {
  /** True if acknowledgements wait for an fsync. Otherwise only the interval causes one. */
  readonly fsyncsAcknowledged: boolean;
  /** The longest time for which a recorded event stays without an fsync. */
  readonly intervalMilliseconds: number;
  /**
   * Bytes of events that stay in memory until the interval ends, without delaying acknowledgements. 0: events are
   * written as they occur.
   */
  readonly bufferedBytesMax: number;
}

/** The policy of the durability level `local`. Its interval covers the data that no acknowledgement depends on. */
export const localFlushPolicy: FlushPolicy = {
  fsyncsAcknowledged: true,
  intervalMilliseconds: 30_000,
  bufferedBytesMax: 0,
};
