import { Inbox, LoaderCircle, type LucideIcon } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { commonTexts } from "./texts.ts";

interface EmptyStateProps {
  readonly icon?: LucideIcon;
  readonly title: string;
  /** What the user can do next. */
  readonly children?: ComponentChildren;
  readonly action?: ComponentChildren;
}

/** Takes the place of a list without items. */
export function EmptyState({ icon: Icon = Inbox, title, children, action }: EmptyStateProps) {
  return (
    <div class="empty-state">
      <span class="empty-state-icon">
        <Icon />
      </span>
      <p class="empty-state-title">{title}</p>
      {children !== undefined && <div class="quiet">{children}</div>}
      {action !== undefined && <div class="actions">{action}</div>}
    </div>
  );
}

/** Takes the place of content that is loading. It appears after a delay, so that fast responses do not flicker. */
export function Loading() {
  return (
    <p class="loading">
      <LoaderCircle class="spin" /> {commonTexts().loading}
    </p>
  );
}
