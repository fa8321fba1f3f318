import { elementScroll, observeElementOffset, observeElementRect, Virtualizer } from "@tanstack/virtual-core";
import type { RefObject } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";

/** Tracks which of `count` rows of equal height are near the visible part of a scrolling element. */
export function useVirtualRows(
  scroller: RefObject<HTMLElement | null>,
  count: number,
  rowPixels: number,
): Virtualizer<HTMLElement, Element> {
  const [, setChanges] = useState(0);
  const [fixed] = useState(() => ({
    getScrollElement: () => scroller.current,
    estimateSize: () => rowPixels,
    overscan: 10,
    observeElementRect,
    observeElementOffset,
    scrollToFn: elementScroll,
    onChange: () => setChanges((changes) => changes + 1),
  }));
  const [virtualizer] = useState(() => new Virtualizer<HTMLElement, Element>({ ...fixed, count }));
  virtualizer.setOptions({ ...fixed, count });
  // Every framework adapter of the library calls these two lifecycle methods.
  useLayoutEffect(() => virtualizer._didMount(), []);
  useLayoutEffect(() => virtualizer._willUpdate());
  return virtualizer;
}
