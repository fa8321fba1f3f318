import { useMemo, useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, inTenant } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import type { Failure } from "../../api/request.ts";
import { leaseSeconds } from "./topic-history.ts";

type Tree = ApiSchemas["TopicTree"];

/** The conditions of a search. Without any, the rows are a tree. */
export interface Search {
  readonly filter?: string;
  readonly text?: string;
  readonly retained?: true;
  readonly payloads?: true;
}

/** The rows around the scroll position, which the broker selects, and the actions that change them. */
export interface TreeState {
  /** Null until the first response. */
  readonly tree: Tree | null;
  readonly problem: Failure | null;
  /** When the broker began to record again after an interruption; null if there was none. */
  readonly resumedAt: string | null;
  readonly expanded: ReadonlySet<string>;
  /** The row that {@link reveal} has found. */
  readonly located: { readonly index: number; readonly topic: string } | null;
  readonly setExpanded: (topic: string, isExpanded: boolean) => void;
  /** Expands the levels above a topic, and looks up its row. */
  readonly reveal: (topic: string) => void;
  readonly scrolledTo: (index: number) => void;
  readonly refresh: () => void;
}

/** A request covers several steps, so that scrolling rarely reaches rows that are not loaded. */
const rowsPerStep = 40;
const rowsPerRequest = 200;
/** The API's limits, with room for the rest of the request. The levels that were expanded first collapse. */
const expandedMax = 500;
const expandedBytesMax = 3 * 1024 * 1024;
const renewalMilliseconds = 10_000;

function withinLimits(topics: readonly string[]): ReadonlySet<string> {
  const all = [...new Set(topics)].slice(-expandedMax);
  const encoder = new TextEncoder();
  let bytes = 0;
  const tooOld = all.findLastIndex(
    (topic) => (bytes += encoder.encode(JSON.stringify(topic)).length) > expandedBytesMax,
  );
  return new Set(all.slice(tooOld + 1));
}

export function useTree(tenant: string | null, search: Search, isPaused: boolean): TreeState {
  const [expanded, setAllExpanded] = useState<ReadonlySet<string>>(new Set());
  const [offset, setOffset] = useState(0);
  const [wanted, setWanted] = useState<{ readonly topic: string } | null>(null);
  const [located, setLocated] = useState<TreeState["located"]>(null);
  // The previous rows stay while the rows of another position load, but not after the search has changed.
  const previous = useMemo<{ tree: Tree | null }>(() => ({ tree: null }), [JSON.stringify(search)]);
  const load = async (): Promise<Tree> => {
    const body = { ...search, expanded: [...expanded], offset, limit: rowsPerRequest, locate: wanted?.topic };
    const tree = await call<Tree>(inTenant("topics/tree", tenant), "POST", body);
    return { ...tree, located: wanted === null ? null : tree.located };
  };
  const { data, problem, refresh } = usePoll(load, isPaused ? null : 1000, [previous, expanded, offset, wanted]);
  previous.tree = data ?? previous.tree;
  // While no rows are requested, the broker must go on recording.
  const renew = async (): Promise<unknown> =>
    (isPaused || document.hidden) && call(inTenant(`topics/tree?limit=1&leaseSeconds=${leaseSeconds()}`, tenant));
  usePoll(renew, renewalMilliseconds, [isPaused], { runsWhenHidden: true });
  const since = useMemo<{ first?: string | undefined; latest?: string | undefined }>(() => ({}), []);
  since.latest = data?.status.since ?? since.latest;
  since.first ??= since.latest;
  if (wanted !== null && data !== null && (data.located !== null || !data.status.loading)) {
    if (data.located !== null) setLocated({ index: data.located, topic: wanted.topic });
    setWanted(null);
  }
  const expand = (topics: readonly string[]): void => setAllExpanded((old) => withinLimits([...old, ...topics]));
  return {
    tree: previous.tree,
    problem,
    resumedAt: since.latest === since.first ? null : (since.latest ?? null),
    expanded,
    located,
    refresh,
    setExpanded(topic, isExpanded) {
      if (isExpanded) expand([topic]);
      else setAllExpanded((old) => new Set([...old].filter((other) => other !== topic)));
    },
    reveal(topic) {
      const names = topic.split("/", expandedMax);
      expand(names.slice(1).map((_, at) => names.slice(0, at + 1).join("/")));
      setWanted({ topic });
    },
    scrolledTo: (index) => setOffset(Math.max(0, Math.floor(index / rowsPerStep) - 1) * rowsPerStep),
  };
}
