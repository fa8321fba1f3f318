import type { ComponentChildren } from "preact";

interface CardProps {
  readonly title?: ComponentChildren;
  readonly description?: ComponentChildren;
  readonly actions?: ComponentChildren;
  /** Removes the padding, for a table or list that extends to the card's edges. */
  readonly isFlush?: boolean;
  readonly class?: string;
  readonly children?: ComponentChildren;
}

/** A section of a page. Its title is a level 2 heading. */
export function Card({ title, description, actions, isFlush = false, class: extra = "", children }: CardProps) {
  return (
    <section class={`card ${isFlush ? "flush" : ""} ${extra}`}>
      {(title !== undefined || actions !== undefined) && (
        <div class="card-header">
          <div>
            {title !== undefined && <h2>{title}</h2>}
            {description !== undefined && <p class="quiet">{description}</p>}
          </div>
          {actions !== undefined && <div class="actions">{actions}</div>}
        </div>
      )}
      {children}
    </section>
  );
}
