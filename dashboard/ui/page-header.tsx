import type { ComponentChildren } from "preact";
import { useLayoutEffect } from "preact/hooks";

interface PageHeaderProps {
  readonly title: string;
  readonly description?: ComponentChildren;
  /** The item that the page shows, such as a client ID, for the title of the browser tab. */
  readonly subject?: string | undefined;
  /** Buttons for the whole page. */
  readonly actions?: ComponentChildren;
}

/** The heading of a page. Each page has exactly one. It also sets the title of the browser tab. */
export function PageHeader({ title, description, subject, actions }: PageHeaderProps) {
  useLayoutEffect(() => {
    document.title = [subject?.slice(0, 100), title, "Akasa"].filter((part) => part !== undefined).join(" · ");
  }, [title, subject]);
  return (
    <div class="page-header">
      <div>
        <h1>{title}</h1>
        {description !== undefined && <p class="quiet">{description}</p>}
      </div>
      {actions !== undefined && <div class="actions">{actions}</div>}
    </div>
  );
}
