import type { ComponentChildren } from "preact";
import type { Failure } from "../../api/request.ts";
import { exact } from "../../ui/format.ts";
import { Problem } from "../../ui/problem.tsx";

interface SectionProps {
  readonly title: string;
  readonly count?: number | undefined;
  readonly actions?: ComponentChildren;
  readonly problem: Failure | null;
  readonly children: ComponentChildren;
}

/** A titled part of the detail pane. */
export function Section({ title, count, actions, problem, children }: SectionProps) {
  return (
    <section class="streams-section">
      <div class="actions">
        <h3 class="spacer">{count === undefined ? title : `${title} (${exact(count)})`}</h3>
        {actions}
      </div>
      <Problem text={problem} />
      {children}
    </section>
  );
}
