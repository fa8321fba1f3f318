import type { ReadonlySignal } from "@preact/signals";
import { useEffect, useState } from "preact/hooks";

const refreshMilliseconds = 400;

/** Follows a list at a rate that people can read and a browser can render. A pause keeps the list as it is. */
export function useFeed<Item>(source: ReadonlySignal<readonly Item[]>, isPaused: boolean): readonly Item[] {
  const [items, setItems] = useState(source.peek());
  useEffect(() => {
    if (isPaused) return undefined;
    const refresh = (): void => setItems(source.peek());
    refresh();
    const timer = setInterval(refresh, refreshMilliseconds);
    return () => clearInterval(timer);
  }, [source, isPaused]);
  return items;
}
