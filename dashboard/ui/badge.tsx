import type { LucideIcon } from "lucide-preact";
import type { ComponentChildren } from "preact";

/** The status colors. */
export type Tone = "neutral" | "info" | "success" | "warning" | "danger";

interface BadgeProps {
  readonly tone?: Tone;
  /** Shows a status dot before the text. */
  readonly hasDot?: boolean;
  readonly icon?: LucideIcon;
  readonly title?: string;
  readonly children: ComponentChildren;
}

/** A short status or tag. */
export function Badge({ tone = "neutral", hasDot = false, icon: Icon, title, children }: BadgeProps) {
  return (
    <span class={`badge tone-${tone} ${hasDot ? "with-dot" : ""}`} title={title}>
      {Icon !== undefined && <Icon />}
      {children}
    </span>
  );
}
