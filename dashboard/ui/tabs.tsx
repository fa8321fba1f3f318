import type { LucideIcon } from "lucide-preact";
import { useEffect, useRef } from "preact/hooks";

/** A tab is a link, so it has its own URL. */
export interface Tab {
  readonly key: string;
  readonly title: string;
  readonly href: string;
  readonly icon?: LucideIcon;
  readonly count?: number | undefined;
}

interface TabsProps {
  /** The accessible name, unique on the page. */
  readonly label: string;
  readonly tabs: readonly Tab[];
  /** The key of the current tab. */
  readonly current: string;
  /** "segmented" is a compact switch, for example between time ranges. */
  readonly variant?: "underlined" | "segmented";
}

export function Tabs({ label, tabs, current, variant = "underlined" }: TabsProps) {
  const bar = useRef<HTMLElement>(null);
  useEffect(() => {
    // On a phone, the bar can be wider than the screen.
    const link = bar.current?.querySelector<HTMLElement>("[aria-current]");
    if (bar.current && link)
      bar.current.scrollLeft = link.offsetLeft - (bar.current.clientWidth - link.offsetWidth) / 2;
  }, [current]);
  return (
    <nav ref={bar} class={`tabs ${variant}`} aria-label={label}>
      {tabs.map(({ key, title, href, icon: Icon, count }) => (
        <a key={key} href={href} aria-current={key === current ? "true" : undefined}>
          {Icon !== undefined && <Icon />}
          {title}
          {count !== undefined && <span class="tabs-count">{count}</span>}
        </a>
      ))}
    </nav>
  );
}
