import { CircleAlert, CircleCheck, Info, TriangleAlert } from "lucide-preact";
import type { ComponentChildren } from "preact";
import type { Failure } from "../api/request.ts";
import type { Tone } from "./badge.tsx";

const icons = { neutral: Info, info: Info, success: CircleCheck, warning: TriangleAlert, danger: CircleAlert } as const;

interface NoticeProps {
  readonly tone?: Tone;
  /** Makes screen readers announce the notice. */
  readonly role?: "status" | "alert";
  readonly action?: ComponentChildren;
  readonly children: ComponentChildren;
}

/** A colored message box. */
export function Notice({ tone = "info", role, action, children }: NoticeProps) {
  const Icon = icons[tone];
  return (
    <div class={`notice tone-${tone}`} role={role}>
      <Icon />
      <div class="notice-text">{children}</div>
      {action}
    </div>
  );
}

/** Shows a failed request, if there is one. */
export function Problem({ text: problem }: { text: Failure | null }) {
  if (problem === null) return null;
  if (problem.isHint) return <Notice tone="neutral">{problem.text}</Notice>;
  return (
    <Notice tone="danger" role="alert">
      {problem.text}
    </Notice>
  );
}
