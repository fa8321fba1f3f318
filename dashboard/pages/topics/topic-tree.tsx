import { useEffect, useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/http/api-types.ts";
import { Problem } from "../../ui/problem.tsx";
import { Downloads } from "../../ui/downloads.tsx";
import { useList } from "../../api/list.ts";
import { texts } from "./texts.ts";
import { inTenant, withTenant } from "../../api/client.ts";

type Topic = ApiSchemas["Topic"];

/** A topic level and its children. */
interface Level {
  readonly below: Map<string, Level>;
  /** The topic that ends at this level, or null. */
  topic: Topic | null;
}

/** Sorts `room 2` before `room 10`. Shared, because `localeCompare` would create a collator per comparison. */
const order = new Intl.Collator(undefined, { numeric: true });

/**
 * Shows recently active topics as a tree.
 * @param onChoose called with the clicked topic
 */
export function TopicTree({ onChoose }: { onChoose: (topic: Topic) => void }) {
  const labels = texts();
  const [text, setText] = useState("");
  const list = useList<Topic>();
  const path = inTenant(`topics?${new URLSearchParams({ limit: "1000", ...(text === "" ? {} : { text }) })}`);
  useEffect(() => {
    const pause = setTimeout(() => list.load(path), 200);
    return () => clearTimeout(pause);
  }, [path]);
  const root = treeOf(list.items ?? []);
  return (
    <section class="card">
      <h2>{labels.topicsInUse}</h2>
      <form class="row" onSubmit={(event) => event.preventDefault()}>
        <label>
          {labels.searchTopics}
          <input type="search" value={text} onInput={({ currentTarget }) => setText(currentTarget.value)} />
        </label>
        <button type="button" onClick={() => list.load(path)}>
          {labels.reload}
        </button>
        <Downloads path={path} />
      </form>
      <Problem text={list.problem} />
      {list.items?.length === 0 && <p class="quiet">{labels.noTopics}</p>}
      <Levels level={root} isOpen={text !== "" || root.below.size < 4} onChoose={onChoose} />
      {list.hasMore && (
        <button type="button" onClick={list.more}>
          {labels.more}
        </button>
      )}
    </section>
  );
}

interface LevelsOptions {
  readonly level: Level;
  readonly isOpen: boolean;
  readonly onChoose: (topic: Topic) => void;
}

function Levels({ level, isOpen, onChoose }: LevelsOptions) {
  const labels = texts();
  return (
    <ul class="tree">
      {[...level.below]
        .toSorted(([one], [other]) => order.compare(one, other))
        .map(([name, inner]) => (
          <li key={name}>
            {inner.topic !== null && (
              <button type="button" onClick={() => inner.topic !== null && onChoose(inner.topic)}>
                {withTenant(inner.topic.topic, inner.topic.tenant)}
                {inner.topic.isRetained && ` (${labels.isRetained})`}
              </button>
            )}
            {inner.below.size > 0 && (
              <details open={isOpen}>
                <summary>{`${name}/ (${countIn(inner)})`}</summary>
                <Levels level={inner} isOpen={false} onChoose={onChoose} />
              </details>
            )}
          </li>
        ))}
    </ul>
  );
}

function treeOf(topics: readonly Topic[]): Level {
  const root: Level = { below: new Map(), topic: null };
  for (const topic of topics) {
    let level = root;
    const [first = "", ...rest] = topic.topic.split("/");
    for (const name of [withTenant(first, topic.tenant), ...rest]) {
      let next = level.below.get(name);
      if (next === undefined) {
        next = { below: new Map(), topic: null };
        level.below.set(name, next);
      }
      level = next;
    }
    level.topic = topic;
  }
  return root;
}

/** Counts the topics under a level. */
function countIn({ below }: Level): number {
  let count = 0;
  for (const level of below.values()) count += (level.topic === null ? 0 : 1) + countIn(level);
  return count;
}
