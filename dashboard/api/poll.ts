import { useEffect, useRef, useState } from "preact/hooks";
import { type Failure, failureOf } from "./request.ts";

/** The state of {@link usePoll}. */
export interface Poll<Data> {
  /** The latest result. Null until the first response. A failed request keeps the previous result. */
  readonly data: Data | null;
  readonly problem: Failure | null;
  /** Loads again without waiting for the interval. */
  readonly refresh: () => void;
}

interface PollState<Data> {
  /** Identifies the dependencies that the state belongs to. */
  readonly owner: readonly unknown[];
  readonly data: Data | null;
  readonly problem: Failure | null;
}

/**
 * Calls `load` now, and again `intervalMilliseconds` after each result. Pauses while the tab is hidden, unless
 * `runsWhenHidden` is set. A change of `dependencies` discards the data and starts over. An interval of null loads
 * once, and a `load` of null loads nothing.
 */
export function usePoll<Data>(
  load: (() => Promise<Data>) | null,
  intervalMilliseconds: number | null,
  dependencies: readonly unknown[] = [],
  { runsWhenHidden = false }: { readonly runsWhenHidden?: boolean } = {},
): Poll<Data> {
  const [state, setState] = useState<PollState<Data> | null>(null);
  const [refreshes, setRefreshes] = useState(0);
  const latest = useRef(load);
  latest.current = load;
  const isCurrent = (other: PollState<Data> | null): other is PollState<Data> =>
    other !== null && dependencies.every((value, index) => Object.is(value, other.owner[index]));
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    let phase: "waiting" | "loading" | "stopped" = "waiting";
    const isStopped = (): boolean => phase === "stopped";
    const poll = async (): Promise<void> => {
      clearTimeout(timer);
      if (phase !== "waiting" || latest.current === null) return;
      phase = "loading";
      try {
        const data = await latest.current();
        if (!isStopped()) setState({ owner: dependencies, data, problem: null });
      } catch (error) {
        const problem = failureOf(error);
        if (!isStopped()) setState((old) => ({ owner: dependencies, data: isCurrent(old) ? old.data : null, problem }));
      }
      if (isStopped()) return;
      phase = intervalMilliseconds === null ? "stopped" : "waiting";
      if (intervalMilliseconds !== null) timer = setTimeout(pollIfWanted, intervalMilliseconds);
    };
    const pollIfWanted = (): void => {
      if (runsWhenHidden || !document.hidden) void poll();
    };
    pollIfWanted();
    document.addEventListener("visibilitychange", pollIfWanted);
    return () => {
      phase = "stopped";
      clearTimeout(timer);
      document.removeEventListener("visibilitychange", pollIfWanted);
    };
  }, [...dependencies, intervalMilliseconds, refreshes, load === null]);
  const { data = null, problem = null } = isCurrent(state) ? state : {};
  return { data, problem, refresh: () => setRefreshes((count) => count + 1) };
}
