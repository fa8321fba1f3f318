import { Archive, ChevronRight } from "lucide-preact";
import { useEffect, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { duration, exact, perSecond } from "../../ui/format.ts";
import { useVirtualRows } from "../../ui/virtual-rows.ts";
import { PayloadPreview } from "./payload-preview.tsx";
import { texts } from "./texts.ts";
import type { TreeState } from "./tree-state.ts";

type Row = ApiSchemas["TopicTree"]["items"][number];

const rowPixels = matchMedia("(pointer: coarse)").matches ? 40 : 30;

interface TopicTreeProps {
  readonly state: TreeState;
  /** True if the rows are search results, which have no children. */
  readonly isFlat: boolean;
  readonly selected: string | null;
  readonly onSelect: (topic: string) => void;
}

/** The topic tree, or a list of topics. Only the visible rows exist in the page. */
export function TopicTree({ state, isFlat, selected, onSelect }: TopicTreeProps) {
  const labels = texts();
  const { tree, expanded, setExpanded, located } = state;
  const id = useId();
  const scroller = useRef<HTMLDivElement>(null);
  const total = tree?.total ?? 0;
  const virtualizer = useVirtualRows(scroller, total, rowPixels);
  const visible = virtualizer.getVirtualItems();
  const rowAt = (index: number): Row | undefined => tree?.items[index - tree.offset];
  // The cursor keeps its topic while rows are inserted above it.
  const [cursor, setCursor] = useState<{ readonly index: number; readonly topic?: string | undefined }>({ index: 0 });
  const found = tree?.items.findIndex(({ topic }) => topic === cursor.topic) ?? -1;
  const current = Math.min(tree === null || found < 0 ? cursor.index : tree.offset + found, total - 1);
  const moveTo = (wanted: number): void => {
    const index = Math.max(0, Math.min(wanted, total - 1));
    setCursor({ index, topic: rowAt(index)?.topic });
    virtualizer.scrollToIndex(index);
  };
  const first = visible[0]?.index;
  useEffect(() => {
    if (first !== undefined) state.scrolledTo(first);
  }, [first]);
  useLayoutEffect(() => {
    if (located === null) return;
    setCursor(located);
    const { startIndex = 0, endIndex = 0 } = virtualizer.range ?? {};
    if (located.index < startIndex || located.index > endIndex) {
      virtualizer.scrollToIndex(located.index, { align: "center" });
    }
  }, [located]);
  const isBranch = (row: Row): boolean => !isFlat && row.children > 0;
  const isOpen = (row: Row): boolean => isBranch(row) && expanded.has(row.topic);
  const activate = (row: Row): void => {
    const isWide = matchMedia("(width >= 64rem)").matches;
    if (isBranch(row) && (!isOpen(row) || row.topic === selected)) setExpanded(row.topic, !isOpen(row));
    // On a narrow screen the pane replaces the tree, so the first tap only expands.
    if (isWide || !isBranch(row) || isOpen(row)) onSelect(row.topic);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const row = rowAt(current);
    const page = Math.floor((scroller.current?.clientHeight ?? 0) / rowPixels) - 1;
    const steps: Readonly<Record<string, number>> = { ArrowDown: 1, ArrowUp: -1, PageDown: page, PageUp: -page };
    const step = { ...steps, Home: -total, End: total }[event.key];
    if (event.altKey || event.metaKey) return;
    if (step !== undefined) moveTo(current + step);
    else if (row === undefined) return;
    else if (event.key === "Enter" || event.key === " ") activate(row);
    else if (event.key === "ArrowRight" && isOpen(row)) moveTo(current + 1);
    else if (event.key === "ArrowRight" && isBranch(row)) setExpanded(row.topic, true);
    else if (event.key === "ArrowLeft" && isOpen(row)) setExpanded(row.topic, false);
    else if (event.key === "ArrowLeft" && row.depth > 0) state.reveal(row.topic.slice(0, row.topic.lastIndexOf("/")));
    else return;
    event.preventDefault();
  };
  const hasCursor = rowAt(current) !== undefined && visible.some(({ index }) => index === current);
  return (
    <div class="topics-tree" hidden={total === 0}>
      <div class="topics-row topics-head" aria-hidden="true">
        <span>{labels.topic}</span>
        <span>{labels.value}</span>
        <span class="number topics-rate">{labels.rate}</span>
        <span class="number topics-age">{labels.age}</span>
      </div>
      <div
        ref={scroller}
        class="topics-scroller"
        role="tree"
        tabIndex={0}
        aria-label={labels.topics}
        aria-activedescendant={hasCursor ? `${id}-${current}` : undefined}
        onKeyDown={onKeyDown}
      >
        <div style={{ height: `${virtualizer.getTotalSize()}px` }}>
          {visible.map(({ index, start }) => {
            const row = rowAt(index);
            if (row === undefined) return null;
            const onClick = ({ target }: MouseEvent): void => {
              setCursor({ index, topic: row.topic });
              const isToggle = isBranch(row) && (target as Element).closest(".topics-toggle") !== null;
              if (isToggle) setExpanded(row.topic, !isOpen(row));
              else activate(row);
            };
            return (
              <div
                key={row.topic}
                id={`${id}-${index}`}
                class={`topics-row ${index === current ? "current" : ""}`}
                style={{ top: `${start}px`, height: `${rowPixels}px` }}
                role="treeitem"
                aria-level={row.depth + 1}
                aria-expanded={isBranch(row) ? isOpen(row) : undefined}
                aria-selected={row.topic === selected}
                onClick={onClick}
              >
                <Cells row={row} isFlat={isFlat} />
              </div>
            );
          })}
        </div>
      </div>
    </div>
  );
}

function Cells({ row, isFlat }: { row: Row; isFlat: boolean }) {
  const labels = texts();
  const name = (isFlat ? row.topic : row.name).slice(0, 1000);
  const isBranch = !isFlat && row.children > 0;
  const counts = labels.counts(exact(row.topics), row.topics, row.retained === 0 ? null : exact(row.retained));
  return (
    <>
      <span class="topics-name" style={{ paddingLeft: `${Math.min(row.depth, 10) * 0.875}rem` }}>
        {!isFlat && <span class="topics-toggle">{isBranch && <ChevronRight />}</span>}
        {name === "" ? <i class="quiet">{labels.emptyLevel}</i> : <code title={name}>{name}</code>}
        {row.isRetained && row.last?.retain === false && (
          <span class="topics-earlier" role="img" aria-label={labels.earlierValue} title={labels.earlierValue}>
            <Archive />
          </span>
        )}
        {row.isRetained && row.last?.retain !== false && (
          <span class="topics-retained" role="img" aria-label={labels.retained} title={labels.retained}>
            R
          </span>
        )}
      </span>
      <span class="topics-value">
        {isBranch && <span class="quiet topics-counts">{counts}</span>}
        {row.last !== null && <PayloadPreview message={row.last} />}
        {row.last === null && !isBranch && <span class="quiet topics-counts">{labels.noValue}</span>}
      </span>
      <span class="number quiet topics-rate">{row.rate > 0 && perSecond(row.rate)}</span>
      <span class="number quiet topics-age">{row.ageSeconds !== null && duration(Math.floor(row.ageSeconds))}</span>
    </>
  );
}
